/**
 * A download rate limit shared by all connections of all threads.
 *
 * The limit is not divided among threads, because an idle one would waste its share. Clients reserve their bytes in one
 * cell of shared memory, which holds the time up to which bandwidth is reserved, and wait until then. The cell reaches
 * worker threads as part of HttpOptions.
 */

/** Plain data for threads of this process. */
export interface RateLimit {
  /** At least 1. */
  readonly bytesPerSecond: number;
  /** One BigInt64: the process time, in nanoseconds, up to which bandwidth is reserved. */
  readonly booked: SharedArrayBuffer;
}

/** The burst allowance. Without it, every slightly late timer would lower the rate. */
const CREDIT_NS = 100_000_000n;

/** Keeps reads small, so that a low limit does not cause pauses of minutes. */
const PIECES_PER_SECOND = 8;

const NS_PER_SECOND = 1e9;

export function newRateLimit(bytesPerSecond: number): RateLimit {
  return { bytesPerSecond, booked: new SharedArrayBuffer(8) };
}

/** Bytes that one read should take at most. */
export function pieceLength(limit: RateLimit): number {
  return Math.max(1, Math.floor(limit.bytesPerSecond / PIECES_PER_SECOND));
}

/**
 * Reserves bandwidth for bytes that were read.
 * @param nowNs from process.hrtime, which is the same in all threads
 * @returns the milliseconds to wait before delivering them
 */
export function book(limit: RateLimit, bytes: number, nowNs: bigint): number {
  const cell = new BigInt64Array(limit.booked);
  const cost = BigInt(Math.ceil((bytes * NS_PER_SECOND) / limit.bytesPerSecond));
  for (;;) {
    const before = Atomics.load(cell, 0);
    const from = before > nowNs - CREDIT_NS ? before : nowNs - CREDIT_NS;
    if (Atomics.compareExchange(cell, 0, before, from + cost) === before) {
      return Math.max(0, Number(from + cost - nowNs) / 1e6);
    }
  }
}
