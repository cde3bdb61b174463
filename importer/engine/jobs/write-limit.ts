/**
 * Limits the rate at which all threads together write a disk's data. Only a job's thread knows how much it decodes to, so
 * that thread waits.
 */
import { performance } from "node:perf_hooks";
import { alignUp, KIB } from "../../../formats/helpers/bytes.ts";
import { beat } from "../../system/threads/pending-writes.ts";
import { allocateLocks, withLock } from "../../targets/shared-locks.ts";
import { extendReservation } from "../../http/timing/rate-limit.ts";

/** Plain data that can be sent to a thread. */
export interface WriteLimit {
  readonly bytesPerSecond: number;
  /** The most bytes to write at once. It keeps a qcow2's clusters whole. */
  readonly pieceLength: number;
  /** The time, in ms since the epoch, that the writes so far have used up. */
  readonly usedUntil: Float64Array;
  readonly locks: SharedArrayBuffer;
}

/** The time of one piece. */
const STEP_MS = 100;

export function writeLimit(bytesPerSecond: number): WriteLimit {
  const pieceLength = alignUp(Math.ceil((bytesPerSecond * STEP_MS) / 1000), 64 * KIB);
  return { bytesPerSecond, pieceLength, usedUntil: new Float64Array(new SharedArrayBuffer(8)), locks: allocateLocks() };
}

/** Blocks until the limit allows so many more bytes, or until `stopped` is set. */
export function waitToWrite(limit: WriteLimit, length: number, stopped: Int32Array, heartbeat?: Float64Array): void {
  const { bytesPerSecond, usedUntil, locks } = limit;
  const now = (): number => performance.timeOrigin + performance.now();
  const ms = (1000 * length) / bytesPerSecond;
  const end = withLock(locks, 0, () => (usedUntil[0] = extendReservation(usedUntil[0] as number, ms, now())));
  // This wait is no pause of the target.
  while (now() < end && Atomics.wait(stopped, 0, 0, Math.min(STEP_MS, end - now())) === "timed-out") beat(heartbeat);
}
