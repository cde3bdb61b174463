/**
 * Checks that a device still has this run's mark. Its lock covers one node, so a run on another node can take over a
 * shared volume. That is detected, but not prevented: writes that the kernel has already accepted still arrive.
 */
import fs from "node:fs";
import { promisify } from "node:util";
import { targetCall } from "../../errors.ts";
import { alignedBuffer, canAlignBuffers } from "../../system/direct-io.ts";
import { PAGE } from "../../system/page-aligned.ts";
import { takenOver } from "../taken-over.ts";
import { isMarkedBy, newRunId } from "./partial-mark.ts";

/** Plain data that can be sent to a thread. */
export interface Ownership {
  readonly name: string;
  readonly path: string;
  readonly sectorSize: number;
  readonly run: string;
  /** Shared by all threads: when the mark was last seen, in ms since the epoch, or 0 before it is written. */
  readonly seenAt: Float64Array;
  /** Shared by all threads: 1 if data has been written since the last flush. */
  readonly isDirty: Uint8Array;
}

/**
 * If a read of the mark takes longer than the device's `queue/wbt_lat_usec`, the kernel throttles writeback, and a
 * fragmented image can take a quarter longer.
 */
const RECHECK_MS = 500;
const POLL_MS = 250;

export function newOwnership(name: string, fd: number, sectorSize: number): Ownership {
  // The descriptor's path is preferred, because the name may be reassigned.
  const path = [`/proc/self/fd/${fd}`].find((link) => fs.existsSync(link)) ?? name;
  const seenAt = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  return { name, path, sectorSize, run: newRunId(), seenAt, isDirty: new Uint8Array(new SharedArrayBuffer(1)) };
}

/** Reads the device's start past the page cache, which does not show other nodes' writes. @throws TargetError */
export function readStored({ name, path }: Pick<Ownership, "name" | "path">, length: number): Buffer {
  const isDirect = canAlignBuffers();
  const bytes = isDirect ? alignedBuffer(length, PAGE) : Buffer.alloc(length);
  return targetCall("read at 0 from", name, () => {
    const fd = fs.openSync(path, fs.constants.O_RDONLY | (isDirect ? fs.constants.O_DIRECT : 0));
    try {
      return bytes.subarray(0, fs.readSync(fd, bytes, 0, length, 0));
    } finally {
      fs.closeSync(fd);
    }
  });
}

/** @throws TargetError TARGET_BUSY, TARGET_IO */
export function requireMark(ownership: Ownership): void {
  if (!isMarkedBy(readStored(ownership, ownership.sectorSize), ownership.run))
    throw takenOver(
      ownership.name,
      " The last writes of this run may have damaged the other disk, so check it with decant compare, as docs/tasks/check.md shows.",
    );
  ownership.seenAt[0] = Date.now();
}

/** Gives a run whose mark was just replaced the time to notice that, and to end its writes. @throws TargetError */
export function waitForEarlierRun(ownership: Ownership): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4 * RECHECK_MS);
  requireMark(ownership);
}

/** Cheap enough to call before every write, so that a run that wakes from a stall writes nothing more. */
export function recheckMark(ownership: Ownership | undefined): void {
  const seenAt = ownership?.seenAt[0] ?? 0;
  if (ownership !== undefined && seenAt > 0 && Math.abs(Date.now() - seenAt) > RECHECK_MS) requireMark(ownership);
}

/**
 * Flushes once whenever the writes stall. The kernel would keep their dirty pages for half a minute, and then write them
 * over the disk of a run that has taken over meanwhile.
 */
export function flushWhenStalled({ path, seenAt, isDirty }: Ownership): NodeJS.Timeout {
  const flush = async (): Promise<void> => {
    if (isDirty[0] === 0 || Date.now() - (seenAt[0] ?? 0) < RECHECK_MS + POLL_MS) return;
    isDirty.fill(0);
    // Opened at once, because the path means another file after the target is closed.
    const fd = fs.openSync(path, "r");
    await promisify(fs.fdatasync)(fd).finally(() => fs.closeSync(fd));
  };
  // The kernel reports a lost write to each descriptor, so the target's own flush still fails.
  return setInterval(() => void flush().catch(() => undefined), POLL_MS).unref();
}
