/**
 * The client's clock and randomness. Tests substitute their own to avoid waiting.
 */
import { setTimeout as timeout } from "node:timers/promises";
import { Interrupted } from "../../errors.ts";

export interface Clock {
  /** Milliseconds since 1970. */
  now(): number;
  /** Monotonic nanoseconds. */
  ticks(): bigint;
  /** In [0, 1). */
  random(): number;
  /** Waits `ms`. Rejects once `signal` aborts. */
  delay(ms: number, signal: AbortSignal): Promise<void>;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  ticks: () => process.hrtime.bigint(),
  random: () => Math.random(),
  delay: async (ms, signal) => {
    await timeout(ms, undefined, { signal });
  },
};

/** @throws Interrupted */
export async function sleep(ms: number, clock: Clock, signal: AbortSignal): Promise<void> {
  try {
    await clock.delay(ms, signal);
  } catch (error) {
    if (signal.aborted) throw new Interrupted();
    throw error;
  }
}
