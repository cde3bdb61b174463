/**
 * Logs how far a worker is, and how long it has left.
 */
import { ProgressScale } from "../contract/progress-metric.ts";
import { Rate, showSeconds } from "../contract/time-left.ts";
import type { Progress } from "../phases.ts";
import type { Log } from "./log.ts";

const SAMPLE_MS = 500;
const SAMPLES_PER_LINE = 20;

/** Logs until the result is disposed. */
export function logProgress(running: { readonly progress: Pick<Progress, "done" | "total"> }, log: Log): Disposable {
  const rate = new Rate();
  let samples = 0;
  const timer = setInterval(() => {
    const { done, total } = running.progress;
    const speed = rate.sample(done);
    if (++samples % SAMPLES_PER_LINE !== 0) return;
    if (!total) return log.info("progress", { text: `${Math.round(done / 1e6)} MB of an unknown total`, done });
    // Unlike the metric, the log falls back when an import restarts.
    const percent = new ProgressScale().update(done, total);
    const secondsLeft = speed > 0 ? Math.round(Math.max(0, total - done) / speed) : undefined;
    const left = secondsLeft === undefined ? "" : `, ${showSeconds(secondsLeft)} left`;
    log.info("progress", { text: `${Math.floor(percent)} %${left}`, percent, secondsLeft, done, total });
  }, SAMPLE_MS);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
