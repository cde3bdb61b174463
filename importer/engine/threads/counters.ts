/**
 * A thread's statistics, in shared memory. Each thread writes only its own, so progress is read without messages or
 * atomics.
 */
const COUNTERS = [
  "bytesRead",
  "reads",
  "bytesDecoded",
  "bytesWritten",
  /** The part of `bytesWritten` that was reflinked. */
  "bytesShared",
  "writes",
  "bytesZeroed",
  /** Time spent reading local files. */
  "readMs",
  "decodeMs",
  "zeroSearchMs",
  "writeMs",
  /** The part of `writeMs` that was spent compressing. */
  "compressMs",
] as const;

export type Counter = (typeof COUNTERS)[number];
export type Totals = Readonly<Record<Counter, number>>;

export class Counters {
  readonly shared: SharedArrayBuffer;
  readonly #values: Float64Array;

  constructor(shared = new SharedArrayBuffer(COUNTERS.length * Float64Array.BYTES_PER_ELEMENT)) {
    this.shared = shared;
    this.#values = new Float64Array(shared);
  }

  add(counter: Counter, amount: number): void {
    const at = COUNTERS.indexOf(counter);
    this.#values[at] = (this.#values[at] ?? 0) + amount;
  }

  totals(): Totals {
    const totals: Record<string, number> = {};
    for (const [at, name] of COUNTERS.entries()) totals[name] = this.#values[at] ?? 0;
    return totals as Record<Counter, number>;
  }
}

export function sumTotals(all: readonly Counters[]): Totals {
  const sum: Record<string, number> = {};
  for (const name of COUNTERS) sum[name] = 0;
  for (const counters of all) {
    for (const [name, value] of Object.entries(counters.totals())) sum[name] = (sum[name] ?? 0) + value;
  }
  return sum as Record<Counter, number>;
}
