/**
 * --threads also limits the threads that liblzma starts, as strace counts them.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import { compressWith } from "../support/builders/compress.ts";
import { inTemporaryFolder } from "../support/builders/qemu-images.ts";
import { DECANT_ENTRY, ROOT } from "../support/process/run-decant.ts";
import { requireLibraries, requirePtrace, requireTools } from "../support/tools.ts";

const skip = requirePtrace() || requireTools("xz") || requireLibraries("liblzma5");

it("--threads 1 starts no more threads for multi-block xz than for single-block xz", { skip }, () => {
  assert.equal(threadsStarted("-T2", "--block-size=1MiB"), threadsStarted("-T1"));
});

it("starts only the threads that fit into 2 GiB of address space", () => {
  inTemporaryFolder((cwd) => {
    const script = 'ulimit -c 0; ulimit -v 2097152; exec "$0/bin/decant" convert --threads 8 -c -O qcow2 "$0/$1" disk';
    const { status, stderr } = spawnSync("sh", ["-c", script, ROOT, "images/qcow2/two-partitions.qcow2"], { cwd });
    assert.equal(status, 0, String(stderr));
  });
});

function threadsStarted(...xzOptions: string[]): number {
  return inTemporaryFolder((cwd) => {
    fs.writeFileSync(path.join(cwd, "disk.xz"), compressWith("xz", "-0", ...xzOptions)(baseDisk()));
    const decant = [process.execPath, path.join(ROOT, DECANT_ENTRY), "convert", "--threads", "1"];
    const args = ["-f", "-e", "trace=clone,clone3", ...decant, "disk.xz", "null:"];
    const { status, stderr } = spawnSync("strace", args, { cwd, encoding: "utf8" });
    assert.equal(status, 0, stderr);
    return [...stderr.matchAll(/CLONE_THREAD/g)].length;
  });
}
