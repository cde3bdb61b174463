/**
 * Keeps a finished disk from being filled again. The PVC's annotations can be removed, or restored from an older
 * backup, so the status of the PVC or its DataVolume also records that the disk is finished.
 */
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { hasEnded } from "../../api/pods.ts";
import { formatTime } from "../../api/time.ts";
import { FINISHED_CONDITION, annotatedState, diskState, hasFinishedCondition, ownerOf } from "../common/claim-state.ts";
import { COMPLETE, runningAnnotations, stopped } from "../common/pod/running-state.ts";
import { fillPath } from "./claim-to-fill.ts";
import type { DataVolumeDraft } from "./draft.ts";

/**
 * Repairs the annotations of a finished PVC that say it is unfinished, so that the next backup has the right ones. An
 * earlier release may have started a worker because of those annotations; the repair waits until it has ended.
 */
export function repairAnnotations(draft: DataVolumeDraft): void {
  const { target, prime, worker, dataVolume, lookup } = draft.observed;
  if (target === undefined || prime !== undefined || isTerminating(target)) return;
  if (worker !== undefined && !hasEnded(worker)) return;
  if (annotatedState(target) !== "unfinished" || diskState(target, lookup) !== "finished") return;
  if (annotationsOf(target)[ANNOTATIONS.podPhase] === "Succeeded") return;
  draft.annotate(target, {
    ...runningAnnotations(stopped("Completed", COMPLETE)),
    [ANNOTATIONS.podPhase]: "Succeeded",
    [ANNOTATIONS.terminal]: undefined,
    [ANNOTATIONS.importFatalError]: undefined,
  });
  const cause = `PVC ${target.metadata.name} had been reported as finished, but its annotations said otherwise`;
  draft.event(dataVolume ?? target, "Warning", "DiskKept", `${cause}. Its disk is kept, and is not filled again`);
}

/**
 * Records in a condition of the PVC that its disk is finished. A PVC that was filled through a prime and has a
 * DataVolume needs none, since the DataVolume's status records it.
 */
export function recordFinishedDisk(draft: DataVolumeDraft): void {
  const { target, prime, lookup, now } = draft.observed;
  if (target?.status?.phase !== "Bound" || prime !== undefined || isTerminating(target)) return;
  const path = fillPath(target);
  if (path === "none" || (path === "populator" && ownerOf(target, lookup) !== undefined)) return;
  if (hasFinishedCondition(target) || diskState(target, lookup) !== "finished") return;
  const condition = { type: FINISHED_CONDITION, status: "True", lastTransitionTime: formatTime(now) };
  draft.patch(target, { status: { conditions: [...(target.status.conditions ?? []), condition] } }, { status: true });
}
