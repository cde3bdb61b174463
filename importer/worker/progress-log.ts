/**
 * Logs how far a worker is, and how long it has left.
 */
import { ProgressScale } from "../contract/progress-metric.ts";
import { Rate, timeLeft } from "../contract/time-left.ts";
import type { Progress } from "../phases.ts";
import type { Worker } from "./worker.ts";

const SAMPLE_MS = 500;
const SAMPLES_PER_LINE = 20;

/** Logs at intervals and on request, until the result is disposed. */
export function logProgress(
  running: { readonly progress: Omit<Progress, "phase"> },
  { log, onProgressRequest }: Pick<Worker, "log" | "onProgressRequest">,
): Disposable {
  const rate = new Rate();
  let samples = 0;
  const sample = (isDue: boolean): void => {
    const { progress } = running;
    const { done, total } = progress.checking ?? progress;
    const speed = rate.sample(progress);
    if (!isDue) return;
    if (progress.waitingFor !== undefined)
      log.warn("waiting", { for: progress.waitingFor, text: `waiting for ${progress.waitingFor}` });
    if (!total) return log.info("progress", { text: `${Math.round(done / 1e6)} MB of an unknown total`, done });
    // Unlike the metric, the log falls back when an import restarts.
    const percent = new ProgressScale().update(done, total);
    const left = timeLeft(progress, speed);
    const text = `${progress.checking ? "checked " : ""}${Math.floor(percent)} %${left === undefined ? "" : `, ${left.text}`}`;
    log.info("progress", { text, percent, secondsLeft: left?.seconds, done, total });
  };
  const logging = new DisposableStack();
  logging.adopt(
    setInterval(() => sample(++samples % SAMPLES_PER_LINE === 0), SAMPLE_MS),
    clearInterval,
  );
  logging.use(onProgressRequest?.(() => sample(true)));
  return logging;
}
