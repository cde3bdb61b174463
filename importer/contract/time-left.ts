/**
 * Estimates the time that an import has left, for the progress bar and the worker's log.
 */
import { performance } from "node:perf_hooks";
import type { Progress } from "../phases.ts";

/** Rates are averaged over this many samples. */
const WINDOW = 50;

export class Rate {
  readonly #samples: [ms: number, done: number][] = [];
  #isChecking = false;

  /** Returns bytes per second over the window. */
  sample({ done, checking }: Pick<Progress, "done" | "checking">): number {
    // The rate of copying says nothing about reading the disk back.
    if (this.#isChecking !== (checking !== undefined)) this.#samples.length = 0;
    this.#isChecking = checking !== undefined;
    this.#samples.push([performance.now(), done]);
    if (this.#samples.length > WINDOW) this.#samples.shift();
    const [first] = this.#samples;
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined || last[0] === first[0]) return 0;
    return Math.max(0, (1000 * (last[1] - first[1])) / (last[0] - first[0]));
  }
}

/**
 * Undefined if it is unknown. The source's rate says nothing about zeros, so with pending zeros the text gives a lower
 * bound, and `seconds` is left out.
 */
export function timeLeft(
  { done, total, pendingZeros = 0 }: Omit<Progress, "phase">,
  speed: number,
): { readonly seconds?: number; readonly text: string } | undefined {
  if (!total || speed <= 0) return undefined;
  const seconds = Math.round(Math.max(0, total - pendingZeros - done) / speed);
  if (pendingZeros === 0) return { seconds, text: `${showSeconds(seconds)} left` };
  return seconds === 0 ? undefined : { text: `over ${showSeconds(seconds)} left` };
}

/** `1 h 02 min`, `3 min 20 s`, `12 s`. */
export function showSeconds(seconds: number): string {
  const whole = Math.max(0, Math.round(seconds));
  if (whole < 60) return `${whole} s`;
  const two = (value: number): string => String(value).padStart(2, "0");
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${two(whole % 60)} s`;
  return `${Math.floor(whole / 3600)} h ${two(Math.floor((whole % 3600) / 60))} min`;
}
