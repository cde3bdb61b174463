/**
 * Only the kubelet's events say why a container does not start, for example because it waits for a volume or a Secret.
 */
import type { Pod } from "../../../api/kube.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { TLS_VOLUME } from "./pod-spec.ts";
import { runningState, stopped } from "./running-state.ts";
import type { RunningState } from "./running-state.ts";

const SCHEDULER_REASON = "FailedScheduling";
/** The kubelet reports this if it sees the pod before it sees that the PVC is bound. */
const NOT_YET_BOUND_TEXT = "PVC is not bound";

/** Leaves out the scheduler's events, which are outdated once a kubelet has the pod, and an unbound PVC, which is reported on its own. */
export function stateWithWarning(pod: Pod, cluster: ClusterFacts): RunningState | undefined {
  const state = runningState(pod);
  if (state?.message !== "" || pod.status?.phase !== "Pending") return state;
  const warning = cluster.warningOf?.(pod);
  if (warning === undefined || warning.reason === SCHEDULER_REASON) return state;
  // A pod's certificate is created a moment after the pod; a refusal of that is reported on its own.
  const isTransient = [NOT_YET_BOUND_TEXT, `volume "${TLS_VOLUME}"`].some((text) => warning.message.includes(text));
  return isTransient ? state : stopped(state.reason, warning.message);
}
