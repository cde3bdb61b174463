/**
 * Measures a filesystem. Some filesystems free the space of a removed file with a delay: XFS frees it in the
 * background, and Btrfs with its next transaction.
 */
import fs from "node:fs";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { toTargetError } from "../../errors.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { loadKernel } from "../../system/kernel.ts";

const POLL_MS = 20;
/**
 * The wait ends when the free space has not grown for this long. Space that a snapshot or another hard link holds is
 * never freed.
 */
const MAX_IDLE_MS = 2000;
const MAX_WAIT_MS = 30_000;

/** In bytes; `free` is what an unprivileged user can take. @throws TargetError */
export function filesystemSpace(folder: string): { readonly free: number; readonly total: number } {
  try {
    return filesystemAt(folder);
  } catch (error) {
    throw toTargetError(error, "get the free space of", folder);
  }
}

/** @throws TargetError */
export function freeSpace(folder: string): number {
  return filesystemSpace(folder).free;
}

/**
 * Waits until about `expected` bytes are free, or the free space stops growing. It blocks the thread, as unlink itself
 * does on filesystems that free space at once.
 */
export function waitForSpace(folder: string, expected: number): void {
  const start = performance.now();
  let [most, deadline] = [-1, start];
  for (let free = freeSpace(folder); free < expected - MIB; free = freeSpace(folder)) {
    if (free > most) [most, deadline] = [free, Math.min(performance.now() + MAX_IDLE_MS, start + MAX_WAIT_MS)];
    if (performance.now() > deadline) return;
    commitRemovals(folder);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
  }
}

export function commitRemovals(folder: string): void {
  try {
    const fd = fs.openSync(folder, "r");
    loadKernel()?.syncFilesystem(fd);
    fs.closeSync(fd);
  } catch {
    // The error is ignored: if the volume is broken, writing to it will report that.
  }
}
