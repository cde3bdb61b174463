/**
 * A time series whose size is bounded however long the run takes.
 */

/** Seconds since the start, and the value at that time. */
export type Sample = readonly [seconds: number, value: number];

/** At this count every second sample is dropped. */
const MAX_SAMPLES = 400;

export class Samples {
  #list: Sample[] = [];
  /** Every n-th sample is kept. */
  #step = 1;
  #count = 0;

  get list(): readonly Sample[] {
    return this.#list;
  }

  /** @param value called only if the sample is kept */
  add(seconds: number, value: () => number): void {
    this.#count += 1;
    if (this.#count % this.#step !== 0) return;
    this.#list.push([Math.round(seconds * 1000) / 1000, value()]);
    if (this.#list.length < MAX_SAMPLES) return;
    this.#list = this.#list.filter((_, at) => at % 2 === 1);
    this.#step *= 2;
  }
}
