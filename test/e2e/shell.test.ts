/**
 * Cases that need a shell: redirections, FIFOs and file names that are not UTF-8.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { convert } from "../../importer/index.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { NO_CLOUD_METADATA } from "../support/isolation.ts";
import { DECANT_ENTRY, ROOT } from "../support/process/run-decant.ts";
import { startDecant, until } from "../support/process/start-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";

const disk = sampleBytes("raw/patterned.raw");

/** Runs `script` in a folder that has the file `image`. */
function shell(folder: string, script: string): { status: number | null; stderr: string } {
  fs.writeFileSync(path.join(folder, "image"), disk);
  const decant = `decant() { '${process.execPath}' '${path.join(ROOT, DECANT_ENTRY)}' "$@"; }`;
  const env = { ...process.env, ...NO_CLOUD_METADATA };
  return spawnSync("sh", ["-ec", `${decant}; ${script}`], { cwd: folder, env, encoding: "utf8" });
}

describe("output redirected to /dev/full", () => {
  it("fails with a one-line error for stdout or --svg, but not for stderr", async () => {
    await withFolder((folder) => {
      for (const args of ["convert --json image null:", "--version", "map --svg /dev/full image"]) {
        const { status, stderr } = shell(folder, `decant ${args} >/dev/full`);
        assert.equal(status, args.startsWith("map") ? 4 : 1, stderr);
        assert.match(stderr, /^decant: cannot write .*no space left.*\n$/);
      }
      assert.equal(shell(folder, "decant convert image null: 2>/dev/full").status, 0);
    });
  });
});

describe("Latin-1 file names", () => {
  it("work as source, target, symlink destination and working directory", async () => {
    await withFolder((folder) => {
      const { status, stderr } = shell(
        folder,
        String.raw`a=$(printf '\344') o=$(printf '\366') u=$(printf '\374')
        mkdir $u; cd $u; cp ../image $a
        decant convert $a $o; cmp $a $o
        echo old >$o; ln -s $o link; decant convert --force --resume $a link; cmp $a $o
        if decant convert --force $a ./$a; then exit 1; fi`,
      );
      assert.equal(status, 0, stderr);
      assert.match(stderr, /same as the source/);
      const inner = Buffer.from(`${folder}/\xfc`, "latin1");
      assert.deepEqual(fs.readdirSync(inner, "latin1").sort(), ["link", "\xe4", "\xf6"]);
    });
  });
});

describe("a FIFO without a writer", () => {
  const isWaiting = (pid: number | undefined): boolean =>
    fs
      .readdirSync(`/proc/${pid}/task`)
      .some((task) => /wait_for_partner|fifo_open|pipe_wait/.test(readWaitChannel(pid, task)));
  const readWaitChannel = (pid: number | undefined, task: string): string =>
    fs.readFileSync(`/proc/${pid}/task/${task}/wchan`, "latin1");

  it("does not keep Ctrl-C from ending the command", async () => {
    await withFolder(async (folder) => {
      execFileSync("mkfifo", [path.join(folder, "fifo")]);
      const { child, ended } = startDecant(["convert", "fifo", "disk.raw"], { cwd: folder });
      await until(() => isWaiting(child.pid));
      child.kill("SIGINT");
      assert.equal((await ended).status, 130);
      assert.deepEqual(fs.readdirSync(folder), ["fifo"]);
    });
  });

  it("leaves no blocked thread after an abort, and is read once a writer comes", async () => {
    await withFolder(async (folder) => {
      const fifo = path.join(folder, "fifo");
      execFileSync("mkfifo", [fifo, `${fifo}2`]);
      const stop = new AbortController();
      const aborted = convert(fifo, "null:", { signal: stop.signal });
      await until(() => isWaiting(process.pid));
      stop.abort();
      await assert.rejects(aborted, { code: "INTERRUPTED" });
      await until(() => !isWaiting(process.pid));
      const converted = convert(`${fifo}2`, "null:", { threads: 1 });
      await fs.promises.writeFile(`${fifo}2`, disk);
      assert.equal((await converted).virtualSize, disk.length);
    });
  });
});
