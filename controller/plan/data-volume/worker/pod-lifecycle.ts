/**
 * When a pod that fills a volume or measures an image is replaced. The plan that finds it missing creates it again.
 */
import type { Pod } from "../../../api/kube.ts";
import { sinceMs } from "../../../api/time.ts";
import type { Overrides } from "../../../api/worker-annotations.ts";
import { hasOverrides } from "../../common/pod/environment.ts";
import { hasOutdatedSettings, isFailing } from "../../common/pod/pod-settings.ts";
import { runningState, stopped } from "../../common/pod/running-state.ts";
import type { RunningState } from "../../common/pod/running-state.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { TLS_VOLUME } from "./transfer-pod.ts";
import { removeWorker } from "./worker-removal.ts";

/** A pod that failed earlier than that was refused by its node, and the next one would be, too. */
const REPLACED_AFTER_MS = 10_000;

const SCHEDULER_REASON = "FailedScheduling";
/** The kubelet reports this if it sees the pod before it sees that the PVC is bound. */
const NOT_YET_BOUND_TEXT = "PVC is not bound";

/** What a user may have changed since a pod was created, besides the disk that it is for. */
interface Corrections {
  readonly isRetried: boolean;
  readonly hasOtherPlacement: boolean;
  readonly overrides: Overrides;
}

/** A correction, or another setting of the cluster, replaces only a pod that fails. */
export function isCorrected(draft: DataVolumeDraft, pod: Pod, corrections: () => Corrections): boolean {
  if (!isFailing(pod, stateWithWarning(draft, pod))) return false;
  const { isRetried, hasOtherPlacement, overrides } = corrections();
  return (
    isRetried || hasOtherPlacement || !hasOverrides(pod, overrides) || hasOutdatedSettings(pod, draft.observed.cluster)
  );
}

/** For a pod that was evicted, or refused by its node. */
export function replaceFailedPod(draft: DataVolumeDraft, pod: Pod): void {
  const restMs = REPLACED_AFTER_MS - sinceMs(pod.metadata.creationTimestamp, draft.observed.now);
  return restMs > 0 ? draft.requeue(restMs) : removeWorker(draft, pod);
}

/**
 * Only the kubelet's events say that a container waits for a volume. Scheduler events are outdated by then, and the Bound
 * condition reports an unbound PVC.
 */
export function stateWithWarning({ observed: { workerWarning } }: DataVolumeDraft, pod: Pod): RunningState | undefined {
  const state = runningState(pod);
  if (workerWarning === undefined || pod.status?.phase !== "Pending") return state;
  if (workerWarning.reason === SCHEDULER_REASON || workerWarning.message.includes(NOT_YET_BOUND_TEXT)) return state;
  // A worker's certificate is created a moment after its pod; a refusal of that is reported on its own.
  if (workerWarning.message.includes(`volume "${TLS_VOLUME}"`)) return state;
  if (state === undefined || state.message !== "") return state;
  return stopped(state.reason, workerWarning.message);
}
