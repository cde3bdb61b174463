/** Creates the short-lived pods, PVCs and snapshots that a clone or a cron needs, and reports why they are stuck. */
import type { Blocker } from "../../api/clone-source.ts";
import type { Claim, KubeObject, Pod } from "../../api/kube.ts";
import { externalReason } from "../../api/reasons.ts";
import { ageMs } from "../../api/time.ts";
import type { ActionList } from "./action-list.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { removeIfOutdated } from "./pod/pod-settings.ts";
import { stateWithWarning } from "./pod/pod-warning.ts";
import { schedulerMessage } from "./pod/running-state.ts";
import { NEEDS_TEMPORARY_CLAIM, rejectedCreate, rejectionReason, rejectionText, type Rejection } from "./rejection.ts";

/** A pod that has not started within this time is reported as stuck. */
const SLOW_START_MS = 30_000;

/**
 * Creates the object, unless the API server has just rejected it.
 * @returns the rejection in that case
 */
export function createHelper(
  list: ActionList,
  object: KubeObject,
  observed: { readonly rejected: Rejection | undefined },
): Blocker | undefined {
  const { kind, metadata } = object;
  const name = `${metadata.namespace}/${metadata.name}`;
  const rejected = rejectedCreate(observed, kind, metadata.name);
  if (rejected === undefined) {
    list.create(object);
    return undefined;
  }
  if (kind === "Pod") {
    const message = `Error starting pod '${name}': ${rejected.message}`;
    return { reason: rejectionReason(rejected, "ErrStartingPod"), message };
  }
  const cause = kind === "PersistentVolumeClaim" ? rejectionText(rejected, NEEDS_TEMPORARY_CLAIM) : rejected.message;
  return {
    reason: rejectionReason(rejected, "ErrCreatingPVCPrime"),
    message: `Cannot create ${kind} ${name}: ${cause}`,
  };
}

/**
 * Why a helper pod makes no progress. Also deletes the pod if it is failing and the cluster's settings have changed.
 */
export function supervisePod(
  list: ActionList,
  pod: Pod,
  { now, cluster }: { readonly now: Date; readonly cluster: ClusterFacts },
): Blocker | undefined {
  removeIfOutdated(list, pod, cluster);
  const restMs = SLOW_START_MS - ageMs(pod, now);
  const state = stateWithWarning(pod, cluster);
  if (restMs > 0 && state?.reason !== "Error") {
    list.requeue(restMs);
    return undefined;
  }
  if (state?.running === true) return undefined;
  const unscheduled = pod.status?.conditions?.find(({ type, status }) => type === "PodScheduled" && status === "False");
  const { reason = "Pending" } = unscheduled ?? state ?? {};
  const message = schedulerMessage(pod) ?? state?.message;
  return {
    reason: externalReason(reason),
    message: `Pod ${pod.metadata.namespace}/${pod.metadata.name}: ${message || "not started yet; see its events"}`,
  };
}

/** The provisioner's warning about a Pending helper PVC, if there is one. */
export function claimBlocker(claim: Claim, cluster: ClusterFacts): Blocker | undefined {
  const { namespace, name } = claim.metadata;
  const warning = cluster.warningOf?.(claim);
  return (
    warning && {
      reason: externalReason(warning.reason),
      message: `PVC ${namespace}/${name} is Pending: ${warning.message}`,
    }
  );
}
