/**
 * Logs how far a worker is, and how long it has left.
 */
import { ProgressScale } from "../contract/progress-metric.ts";
import { Rate, timeLeft } from "../contract/time-left.ts";
import type { Progress } from "../phases.ts";
import type { Log } from "./log.ts";

const SAMPLE_MS = 500;
const SAMPLES_PER_LINE = 20;

/** Logs until the result is disposed. */
export function logProgress(running: { readonly progress: Omit<Progress, "phase"> }, log: Log): Disposable {
  const rate = new Rate();
  let samples = 0;
  const timer = setInterval(() => {
    const { progress } = running;
    const { done, total } = progress.checking ?? progress;
    const speed = rate.sample(progress);
    if (++samples % SAMPLES_PER_LINE !== 0) return;
    if (!total) return log.info("progress", { text: `${Math.round(done / 1e6)} MB of an unknown total`, done });
    // Unlike the metric, the log falls back when an import restarts.
    const percent = new ProgressScale().update(done, total);
    const left = timeLeft(progress, speed);
    const text = `${progress.checking ? "checked " : ""}${Math.floor(percent)} %${left === undefined ? "" : `, ${left.text}`}`;
    log.info("progress", { text, percent, secondsLeft: left?.seconds, done, total });
  }, SAMPLE_MS);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
