/**
 * Measures a download: its bytes, and the time in which it waits for the network.
 */
import { performance } from "node:perf_hooks";
import type { RateSample } from "./connection-tuner.ts";

export class RateMeter {
  bytes = 0;
  #readers = 0;
  #since = 0;
  #readingMs = 0;

  /** Time with at least one read pending. */
  get readingMs(): number {
    return this.#readingMs + (this.#readers > 0 ? performance.now() - this.#since : 0);
  }

  async whileReading<T>(read: () => Promise<T>): Promise<T> {
    if (this.#readers++ === 0) this.#since = performance.now();
    try {
      return await read();
    } finally {
      if (--this.#readers === 0) this.#readingMs += performance.now() - this.#since;
    }
  }

  async during(period: Promise<unknown>): Promise<RateSample> {
    const { bytes, readingMs } = this;
    const [started, loop] = [performance.now(), performance.eventLoopUtilization()];
    await period;
    const ms = performance.now() - started;
    // Subtract the time in which this thread was busy, for example with decoding. Reads stay pending during that time,
    // but are not waiting for the network.
    const busyMs = performance.eventLoopUtilization(loop).active;
    return { bytesPerMs: (this.bytes - bytes) / ms, starved: (this.readingMs - readingMs - busyMs) / ms };
  }
}
