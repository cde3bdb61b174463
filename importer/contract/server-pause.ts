/**
 * A wait that the source's server asked for: its wording, and the metric that carries it from a worker to the controller.
 */
import { showSeconds } from "./time-left.ts";

export const PAUSE_METRIC = {
  name: "decant_worker_retry_after_seconds",
  help: "The length of the Retry-After that the worker is waiting out",
  label: "status",
} as const;

/** Completes "waiting for …". */
export function pauseText({ status, seconds }: { readonly status: number; readonly seconds: number }): string {
  return `the server (HTTP ${status}, retry after ${showSeconds(seconds)})`;
}
