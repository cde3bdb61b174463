/**
 * The statistics of an image's jobs. Times are summed over the threads.
 */
const NONE = {
  bytesRead: 0,
  reads: 0,
  bytesDecoded: 0,
  bytesWritten: 0,
  /** The part of `bytesWritten` that was reflinked. */
  bytesShared: 0,
  writes: 0,
  bytesZeroed: 0,
  /** Time spent reading local files. */
  readMs: 0,
  decodeMs: 0,
  zeroSearchMs: 0,
  compressMs: 0,
  writeMs: 0,
};

export type Counters = typeof NONE;

export function newCounters(): Counters {
  return { ...NONE };
}

export function addCounters(sum: Counters, more: Partial<Counters>): void {
  for (const name of Object.keys(more) as (keyof Counters)[]) sum[name] += more[name] ?? 0;
}
