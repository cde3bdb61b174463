/**
 * A signal at any moment gives either exit 130 and no partial file, or exit 0 and the whole disk.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isBlank } from "../../importer/targets/device/partial-mark.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { startDecant, until, type StartedDecant } from "../support/process/start-decant.ts";
import { withFolder, withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { threadLog } from "../support/process/thread-log.ts";

const MIB = 1024 * 1024;
const PARTIAL = ".disk.raw.decant-partial";

const disk = baseDisk(16 * MIB);

/** How much of the image has been fed when the signal is sent. */
const moments: readonly { readonly name: string; readonly fed: (image: Buffer) => Buffer }[] = [
  { name: "before the first byte", fed: () => Buffer.alloc(0) },
  { name: "within the header", fed: (image) => image.subarray(0, 100) },
  { name: "in the middle", fed: (image) => image.subarray(0, image.length / 2) },
  { name: "one byte before the end", fed: (image) => image.subarray(0, -1) },
  { name: "after the last byte but before EOF", fed: (image) => image },
];

describe("a signal to decant convert", { skip: requireTools("qemu-img") }, () => {
  const image = imageOf(disk, "qcow2");

  for (const { name, fed } of moments) {
    it(`SIGINT ${name} of stdin exits 130, removes the partial file and keeps the old target`, async () => {
      await withFolder(async (folder) => {
        writeFileSync(path.join(folder, "disk.raw"), "the old disk");
        const decant = startDecant(["convert", "-q", "--force", "-", "disk.raw"], { cwd: folder, stdin: "pipe" });
        await decant.feed(fed(image));
        await untilBlocked(decant, () => readdirSync(folder).includes(PARTIAL));
        decant.child.kill("SIGINT"); // stdin stays open
        const { status, stderr } = await decant.ended;
        assert.equal(status, 130, stderr);
        assert.equal(stderr, "decant: interrupted [INTERRUPTED]\n");
        assert.deepEqual(readdirSync(folder), ["disk.raw"]);
        assert.equal(readFileSync(path.join(folder, "disk.raw"), "utf8"), "the old disk");
      });
    });
  }

  for (const signal of ["SIGTERM", "SIGHUP"] as const) {
    it(`${signal} exits 130 and removes the partial file`, async () => {
      await withFolder(async (folder) => {
        const decant = startDecant(["convert", "-", "disk.raw"], { cwd: folder, stdin: "pipe" });
        await decant.feed(image.subarray(0, image.length / 2));
        await untilBlocked(decant, () => readdirSync(folder).includes(PARTIAL));
        decant.child.kill(signal);
        assert.equal((await decant.ended).status, 130);
        assert.deepEqual(readdirSync(folder), []);
      });
    });
  }

  for (const [under, signal, status] of [
    ["nohup", "SIGHUP", 0],
    ["nohup", "SIGTERM", 130],
    ["env", "SIGHUP", 130],
  ] as const) {
    it(`${signal} to the launcher under ${under} exits ${status}`, async () => {
      await withFolder(async (cwd) => {
        const args = [path.join(ROOT, "bin/decant"), "convert", "-", "disk.raw"];
        const child = spawn(under, args, {
          cwd,
          stdio: ["pipe", "ignore", "ignore"],
          timeout: 60_000,
          killSignal: "SIGKILL",
        });
        const ended = once(child, "exit");
        child.stdin.on("error", () => undefined).write(image.subarray(0, -1));
        await until(() => readdirSync(cwd).includes(PARTIAL));
        child.kill(signal);
        if (status === 0) child.stdin.end(await sleep(400, image.subarray(-1)));
        assert.deepEqual(await ended, [status, null]);
        assert.deepEqual(readdirSync(cwd), status === 0 ? ["disk.raw"] : []);
        if (status === 0) assert.ok(readFileSync(path.join(cwd, "disk.raw")).equals(disk));
      });
    });
  }

  for (const threads of ["1", "2"]) {
    it(`SIGINT at any time leaves the whole disk or none, with ${threads} thread(s)`, async (context) => {
      await withFolder(async (folder) => {
        const source = path.join(folder, "image.qcow2");
        writeFileSync(source, imageOf(disk, "qcow2", ["-c"]));
        // A smaller file gets only one thread.
        truncateSync(source, 9 * MIB);
        let most = 0;
        const whole = createHash("sha256").update(disk).digest("hex");
        for (const ms of [0, 20, 60, 150, 400, 1000]) {
          const args = ["convert", "--threads", threads, "--digest", "--verify", source, "disk.raw"];
          const { env, started } = threadLog(context);
          const decant = startDecant([...args, "--force"], { cwd: folder, env });
          const before = readdirSync(folder).includes("disk.raw");
          await until(() => readdirSync(folder).includes(PARTIAL) || decant.child.exitCode !== null);
          // The last signal meets all threads, however slowly they start.
          if (ms === 1000) await until(() => started() === Number(threads) || decant.child.exitCode !== null);
          await sleep(ms);
          decant.child.kill("SIGINT");
          const { status, signal, stdout, stderr } = await decant.ended;
          assert.equal(signal, null, "the signal must be handled");
          assert.ok(status === 0 || status === 130, `after ${ms} ms: ${status} ${stderr}`);
          assert.equal(readdirSync(folder).includes(PARTIAL), false, `after ${ms} ms`);
          assert.equal(stdout.startsWith(whole), status === 0, `after ${ms} ms`);
          if (status === 130) assert.equal(readdirSync(folder).includes("disk.raw"), before, `after ${ms} ms`);
          else assert.ok(readFileSync(path.join(folder, "disk.raw")).equals(disk), `after ${ms} ms`);
          most = Math.max(most, started());
        }
        assert.equal(most, Number(threads));
      });
    });
  }
});

describe("a second signal", () => {
  function afterTwoSignals(gapMs: number) {
    const script = `
      import { processIo } from ${JSON.stringify(import.meta.resolve("../../cmd/output/command-io.ts"))};
      const { signal } = processIo();
      const alive = setInterval(() => {}, 1000);
      for (const now of [0, ${gapMs}]) {
        performance.now = () => now;
        await new Promise((resolve) => process.once("SIGINT", resolve).kill(process.pid, "SIGINT"));
      }
      clearInterval(alive);
      if (signal.aborted) console.log("cleaned up");`;
    return spawnSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" });
  }

  it("lets the clean-up finish if it comes at once, as from timeout", () => {
    assert.equal(afterTwoSignals(100).stdout, "cleaned up\n");
  });

  it("ends the command at once if it comes later", () => {
    const { status, stdout } = afterTwoSignals(1000);
    assert.deepEqual([status, stdout], [130, ""]);
  });
});

describe("a signal while a device is written", { skip: requireLoopDevices() || requireTools("qemu-img") }, () => {
  it("leaves the disk's first and last MiB zeroed", async () => {
    const image = imageOf(disk, "qcow2");
    await withLoopDevice({ size: 20 * MIB }, async (device, backing) => {
      const decant = startDecant(["convert", "-", device], { stdin: "pipe" });
      await decant.feed(image.subarray(0, image.length - 1));
      await untilBlocked(decant, () => isBlank(readFileSync(backing).subarray(0, MIB)));
      decant.child.kill("SIGINT");
      const { status, stderr } = await decant.ended;
      assert.equal(status, 130, stderr);
      const left = readFileSync(backing);
      const zeros = Buffer.alloc(MIB);
      assert.ok(left.subarray(0, MIB).equals(zeros), "the first MiB");
      assert.ok(left.subarray(15 * MIB, 16 * MIB).equals(zeros), "the disk's last MiB");
    });
  });
});

/** Waits until the program has started and is blocked on its input. */
async function untilBlocked(decant: StartedDecant, begun: () => boolean): Promise<void> {
  await until(() => begun() || decant.child.exitCode !== null);
  await sleep(400);
  assert.equal(decant.child.exitCode, null, "it exited before the signal");
}
