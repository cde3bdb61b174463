/**
 * The worker's metrics of how fast its progress grows, and how the controller words them.
 */
import { showRate } from "./throughput.ts";
import { showSeconds } from "./time-left.ts";

export const RATE_METRIC = {
  name: "decant_worker_progress_bytes_per_second",
  help: "The recent rate of the progress",
} as const;

export const TIME_LEFT_METRIC = {
  name: "decant_worker_remaining_seconds",
  help: "The estimated time left; +Inf without an estimate, and absent if the total is unknown",
} as const;

/** Ends the text of an import whose percentage cannot grow. */
export const UNKNOWN_TOTAL = "of an unknown total";

/** For example `12.5 MB/s, 3 min 20 s left`. */
export function speedText(bytesPerSecond: number, secondsLeft: number | undefined): string {
  const rate = showRate(bytesPerSecond);
  if (secondsLeft === undefined) return `${rate}, ${UNKNOWN_TOTAL}`;
  return Number.isFinite(secondsLeft) ? `${rate}, ${showSeconds(secondsLeft)} left` : rate;
}
