/**
 * Chooses status.reason, which `kubectl get` shows. A printer column can read only one field, but what holds a
 * DataVolume up may be in any of its conditions.
 */
import type { Condition } from "../../../api/cdi.ts";
import { findCondition } from "../../common/condition-times.ts";
import { recordedCodes, refusedCodes } from "../../common/disk-warnings.ts";
import { STARTING } from "../../common/pod/running-state.ts";
import { errorCodeIn } from "../../common/pod/termination-message.ts";
import { consumerText } from "./condition-texts.ts";
import type { DataVolumePhase } from "./phase.ts";
import { runningCondition } from "./running-condition.ts";
import type { StatusView } from "./status-view.ts";

/** With these reasons of Running, the worker has not started or has finished, so the PVC may be the cause. */
const WAITS_FOR_CLAIM: readonly string[] = ["", "Unschedulable", "Completed"];

/** With these reasons, the message may have a worker's error code. */
const FAILURES: readonly string[] = ["Error", "ImagePullFailed"];

export function mainReason(
  view: StatusView,
  phase: DataVolumePhase,
  conditions: readonly Condition[],
): string | undefined {
  const [bound, ready] = ["Bound", "Ready"].map((type) => findCondition(conditions, type));
  // The stored condition may have sentences about scratch space, which say nothing about the pod.
  const ofWorker = causeOf(runningCondition(view, phase));
  if (ready?.status === "True")
    return refusedCodes(recordedCodes(view.claim)) ? "DiskHasWarnings" : ready.reason || ofWorker || undefined;
  const claimProblem = bound?.status === "False" && bound.reason !== "Pending" ? bound : undefined;
  // Running keeps the last worker's state, which is outdated once a step reports a problem or the PVC is gone.
  const isOutdated = claimProblem?.reason === view.problem?.reason || view.claimPhase !== "Pending";
  if (claimProblem?.reason && (isOutdated || WAITS_FOR_CLAIM.includes(ofWorker))) return causeOf(claimProblem);
  return ofWorker || (consumerText(view, phase) && "WaitForFirstConsumer");
}

/** A condition's reason, made more precise by its message. The condition keeps the reason that KubeVirt expects. */
function causeOf({ reason = "", message = "" }: Pick<Condition, "reason" | "message">): string {
  if (STARTING.includes(reason) && message !== "") return "PodNotStarting";
  const code = FAILURES.includes(reason) ? errorCodeIn(message) : undefined;
  return (
    code?.replaceAll(/([A-Z])([A-Z]*)_?/g, (_, first: string, rest: string) => first + rest.toLowerCase()) ?? reason
  );
}
