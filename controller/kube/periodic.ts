/**
 * Waits and periodic background tasks, which end with the controller.
 */
import { ApiError } from "./api-error.ts";
import { nextDelayMs } from "./backoff.ts";
import type { Log } from "./log.ts";
import type { Clock } from "./queue.ts";

const INTERVAL_MS = 30_000;
const BACKOFF = { minMs: 1_000, maxMs: INTERVAL_MS };
/** The interval after a task has returned "again soon". */
const SHORT_INTERVAL_MS = 2_000;

interface PeriodicOptions {
  readonly log: Log;
  readonly sleep: (ms: number) => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Runs a task now, then periodically in the background. The promise resolves after the first attempt, or with `wait`,
 * after the first success.
 */
export async function runPeriodically(
  failure: string,
  { log, sleep, signal }: PeriodicOptions,
  task: () => Promise<"again soon" | void>,
  wait?: "until it succeeds",
): Promise<void> {
  const first = Promise.withResolvers<void>();
  const loop = async (): Promise<void> => {
    for (let retryMs: number | undefined; !signal.aborted;) {
      try {
        const next = await task();
        first.resolve();
        retryMs = undefined;
        await sleep(next === "again soon" ? SHORT_INTERVAL_MS : INTERVAL_MS);
      } catch (error) {
        const isRace = error instanceof ApiError && (error.isConflict || error.alreadyExists);
        if (!isRace && !signal.aborted) log.warn(failure, { error });
        if (wait === undefined) first.resolve();
        retryMs = nextDelayMs(BACKOFF, retryMs);
        await sleep(retryMs);
      }
    }
  };
  await Promise.race([first.promise, loop()]);
}

/** Resolves after the time, or as soon as the signal is aborted. */
export function abortableSleep(clock: Clock, signal: AbortSignal): (ms: number) => Promise<void> {
  return async (ms) => {
    if (signal.aborted) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        cancel();
        signal.removeEventListener("abort", end);
        resolve();
      };
      const cancel = clock.after(ms, end);
      signal.addEventListener("abort", end);
    });
  };
}
