/**
 * Throttles status writes while the work queue is deep and the API server is the bottleneck. A status then stays
 * unchanged for a while after its last write or the PVC's creation. With 2,000 imports at once, that saves two patches
 * and an event per import. Some changes are never delayed: the final phase, warnings, and entering or leaving a phase
 * that waits for a first consumer.
 */
import { ageMs } from "../../../api/time.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

const THROTTLE_MS = 30_000;

const TRANSIENT_PHASES: readonly string[] = [
  "Pending",
  "ImportScheduled",
  "ImportInProgress",
  "CloneScheduled",
  "CloneInProgress",
  "RebindInProgress",
];

/** How long to put off the status update; undefined if it must be written now. */
export function throttleDelayMs(view: StatusView, phase: DataVolumePhase): number | undefined {
  const { observed, before, problem } = view;
  if (!observed.cluster.isQueueDeep || problem !== undefined) return undefined;
  if (!TRANSIENT_PHASES.includes(before.phase ?? "Pending") || !TRANSIENT_PHASES.includes(phase)) return undefined;
  const sinceMs = sinceLastWriteMs(view);
  return sinceMs >= 0 && sinceMs < THROTTLE_MS ? THROTTLE_MS - sinceMs : undefined;
}

/** The time since the status was last written, or since the PVC's creation if there is no status; NaN if unknown. */
function sinceLastWriteMs({ observed: { now }, before: { conditions }, claim }: StatusView): number {
  if (conditions === undefined) return claim === undefined ? NaN : ageMs(claim, now);
  return now.getTime() - Math.max(...conditions.map(({ lastHeartbeatTime = "" }) => Date.parse(lastHeartbeatTime)));
}
