/**
 * The status step: writes the DataVolume's status in at most one patch, with events for the changes. KubeVirt starts VMs by this
 * status.
 */
import type { DataVolumeStatus } from "../../../api/cdi.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { expansionProblem } from "../size/expand.ts";
import { loweredSize, raisedSize } from "../size/size-edit.ts";
import { reportDueInMs } from "./bound-condition.ts";
import { conditionsOf } from "./conditions.ts";
import { eventsOf } from "./events.ts";
import { handoverDelayMs } from "./handover-delay.ts";
import { mainReason } from "./main-reason.ts";
import { phaseOf, type DataVolumePhase } from "./phase.ts";
import { progressOf, restartsOf } from "./progress.ts";
import { throttleDelayMs } from "./status-throttle.ts";
import { viewStatus, type StatusView } from "./status-view.ts";

export function planStatus(draft: DataVolumeDraft): void {
  const { observed } = draft;
  const { dataVolume } = observed;
  // A terminating DataVolume needs no status.
  if (dataVolume === undefined || dataVolume.metadata.deletionTimestamp !== undefined) return;
  const view = viewStatus(observed, dataVolume, draft.foundProblem);
  const restMs = handoverDelayMs(view);
  if (restMs !== undefined) return draft.requeue(restMs);
  const phase = phaseOf(view);
  const conditions = conditionsOf(view, phase);
  const events = eventsOf(view, phase, conditions);
  const heldMs = events.some(({ type }) => type === "Warning") ? undefined : throttleDelayMs(view, phase);
  if (heldMs !== undefined) return draft.requeue(heldMs);
  const after: Record<keyof DataVolumeStatus, unknown> = {
    claimName: observed.name,
    // "" and 0 are stored as absent fields.
    phase: phase === "" ? null : phase,
    progress: progressOf(view, phase) ?? null,
    restartCount: restartsOf(view) ?? null,
    appliedSize: appliedSizeOf(view, phase)?.toString() ?? null,
    reason: mainReason(view, phase, conditions) ?? null,
    conditions,
  };
  draft.patch(dataVolume, { status: after }, { status: true });
  for (const { type, reason, message } of events) draft.event(dataVolume, type, reason, message);
  const dueInMs = reportDueInMs(view);
  if (dueInMs !== undefined) draft.requeue(dueInMs);
}

/**
 * The value of status.appliedSize: the earlier size, while an edit of the DataVolume's size has not reached the PVC. It
 * is left out if this pass expands the PVC, which saves setting it and clearing it again.
 */
function appliedSizeOf({ observed }: StatusView, phase: DataVolumePhase): number | undefined {
  if (observed.target === undefined) return observed.rejected?.kind === "PersistentVolumeClaim" ? 0 : undefined;
  const isApplied = phase === "Succeeded" && expansionProblem(observed) === undefined;
  return (loweredSize(observed) ?? (isApplied ? undefined : raisedSize(observed)))?.applied;
}
