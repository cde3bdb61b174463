/**
 * `--threads` holds for the threads that a library starts too, counted as the kernel sees them.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { it } from "node:test";
import { baseDisk } from "../support/builders/base-disk.ts";
import { compressWith } from "../support/builders/compress.ts";
import { inTemporaryFolder } from "../support/builders/qemu-images.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { requireLibraries, requireTools } from "../support/tools.ts";

const skip = requireTools("xz", "strace") || requireLibraries("liblzma5");

it("--threads 1 starts no more threads for xz in blocks than for xz in one", { skip }, () => {
  assert.equal(threadsStarted("-T2", "--block-size=1MiB"), threadsStarted("-T1"));
});

function threadsStarted(...xzOptions: string[]): number {
  return inTemporaryFolder((cwd) => {
    fs.writeFileSync(path.join(cwd, "disk.xz"), compressWith("xz", "-0", ...xzOptions)(baseDisk()));
    const decant = [process.execPath, path.join(ROOT, "cmd", "decant.ts"), "convert", "--threads", "1"];
    const args = ["-f", "-e", "trace=clone,clone3", ...decant, "disk.xz", "null:"];
    const { status, stderr } = spawnSync("strace", args, { cwd, encoding: "utf8" });
    assert.equal(status, 0, stderr);
    return [...stderr.matchAll(/CLONE_THREAD/g)].length;
  });
}
