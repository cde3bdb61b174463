/**
 * Chooses status.reason, which `kubectl get` shows. A printer column can read only one field, but what holds a
 * DataVolume up may be in any of its conditions.
 */
import type { Condition } from "../../../api/cdi.ts";
import { findCondition } from "../../common/condition-times.ts";
import { consumerText } from "./condition-texts.ts";
import type { DataVolumePhase } from "./phase.ts";
import type { StatusView } from "./status-view.ts";

/** With these reasons of Running, the worker has not started or has finished, so the PVC may be the cause. */
const WAITS_FOR_CLAIM: readonly string[] = ["", "Unschedulable", "Completed"];

export function mainReason(
  view: StatusView,
  phase: DataVolumePhase,
  conditions: readonly Condition[],
): string | undefined {
  const [bound, running, ready] = ["Bound", "Running", "Ready"].map((type) => findCondition(conditions, type));
  const ofWorker = running?.reason ?? "";
  if (ready?.status === "True") return ready.reason || ofWorker || undefined;
  const ofClaim = bound?.status === "False" && bound.reason !== "Pending" ? bound.reason : undefined;
  // Running keeps the last worker's state, which is outdated once a step reports a problem or the PVC is gone.
  const isOutdated = ofClaim === view.problem?.reason || view.claimPhase !== "Pending";
  if (ofClaim && (isOutdated || WAITS_FOR_CLAIM.includes(ofWorker))) return ofClaim;
  return ofWorker || (consumerText(view, phase) && "WaitForFirstConsumer");
}
