/**
 * Checks that a device still has this run's mark. Its lock covers one node, so a run on another node can take over a
 * shared volume. That is detected, but not prevented: writes that the kernel has already accepted still arrive.
 */
import fs from "node:fs";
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
  /** When this thread last saw the mark, in ms since the epoch, or 0 before it is written. */
  seenAt: number;
}

/**
 * If a read of the mark takes longer than the device's `queue/wbt_lat_usec`, the kernel throttles writeback, and a
 * fragmented image can take a quarter longer.
 */
const RECHECK_MS = 500;

export function newOwnership(name: string, fd: number, sectorSize: number): Ownership {
  // The descriptor's path is preferred, because the name may be reassigned.
  const path = [`/proc/self/fd/${fd}`].find((link) => fs.existsSync(link)) ?? name;
  return { name, path, sectorSize, run: newRunId(), seenAt: 0 };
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
  ownership.seenAt = Date.now();
}

/** Gives a run whose mark was just replaced the time to notice that, and to end its writes. @throws TargetError */
export function waitForEarlierRun(ownership: Ownership): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4 * RECHECK_MS);
  requireMark(ownership);
}

/** Cheap enough to call before every write, so that a run that wakes from a stall writes nothing more. */
export function recheckMark(ownership: Ownership): void {
  if (isStalled(ownership)) requireMark(ownership);
}

/** Whether the mark has not been seen for longer than writes allow, and for `moreMs` beyond that. */
export function isStalled({ seenAt }: Ownership, moreMs = 0): boolean {
  return seenAt > 0 && Math.abs(Date.now() - seenAt) > RECHECK_MS + moreMs;
}
