/**
 * Decides whether a worker starts now: its PVC may be filled, no other pod uses it, and the import limits allow it. Otherwise it
 * reports why not.
 */
import { readRate } from "../../../../importer/contract/shared-options.ts";
import type { Placement } from "../../../api/cdi.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { applyPatch } from "../../../api/merge-patch.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import type { Reason } from "../../../api/reasons.ts";
import { finishedStageAnnotations } from "../../common/checkpoints.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { proxyCertificatesFor, proxyConfigMapName } from "../../common/pod/proxy-certificates.ts";
import { COMPLETE, stopped } from "../../common/pod/running-state.ts";
import { taskPod, type TaskPod } from "../../common/pod/task-pod.ts";
import { isBlankDevice } from "../../common/pod/worker-request.ts";
import { rejectedCreate, rejectionReason, rejectionText, type Rejection } from "../../common/rejection.ts";
import {
  bindsImmediately,
  findClass,
  honorsWaitForFirstConsumer,
  waitsForFirstConsumer,
} from "../../common/storage-class.ts";
import { operationOfFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { refusedNode } from "../prime/readiness.ts";
import { currentRequest, requestHash } from "./current-request.ts";
import { checkExport, currentExport } from "./nbd-export.ts";
import { checkBase } from "./next-stage.ts";
import { workerName, workerNameOf } from "./object-name.ts";
import { provideProxyCopy } from "./proxy-config-map.ts";
import { completeAnnotations, ensureLabel, emitSuccessEvent } from "./report-worker.ts";
import { retryRequest } from "./retry.ts";
import { recordState } from "./record-state.ts";
import { pinnedNode, selectedNodeOfPrime, workerPlacement } from "./worker-placement.ts";
import { workerPod } from "./worker-pod.ts";

/**
 * How often a waiting import is checked again. It has to poll, because nothing may requeue it when another import, or a
 * pod that uses its PVC, ends.
 */
export const WAIT_POLL_MS = 5000;

const NEEDS_TWO_PODS = "A copy may need room for two pods at once";

/** Whether a worker may be created: its PVC is bound, or the worker may be the first consumer. */
export function mayFill(claim: Claim, { cluster, target }: ObservedDataVolume): boolean {
  const phase = claim.status?.phase ?? "Pending";
  if (phase !== "Pending") return phase === "Bound";
  // A prime with a node gets its volume without a pod, so wait for that. A pinned pod bypasses the scheduler, and a
  // kubelet that got it earlier would back off for ten seconds.
  if (selectedNodeOfPrime(claim, target) !== undefined) return false;
  // Provisioning of this prime failed on the target's node, so the prime will be replaced. A worker would get it bound
  // on some other node, where the target's consumer may be unable to use it.
  if (target !== undefined && refusedNode(target, claim, cluster) !== undefined) return false;
  return !honorsWaitForFirstConsumer(cluster) || bindsImmediately(claim);
}

export function startWorker(draft: DataVolumeDraft, claim: Claim): void {
  const { target, cluster } = draft.observed;
  if (target === undefined) return;
  if (isBlankDevice(claim) && !needsFirstConsumer(claim, cluster)) {
    if (claim.status?.phase === "Bound") completeWithoutWorker(draft, claim);
    return;
  }
  const blocker = checkExport(draft.observed, claim) ?? checkBase(claim);
  if (blocker !== undefined) return reportBlocked(draft, claim, blocker.reason, blocker.message);
  if (!mayFill(claim, draft.observed)) return;
  const request = currentRequest(draft.observed, claim);
  const placement = admitWorker(draft, claim);
  if (placement === undefined) return;
  const turn = waitsForTurn(claim.metadata.namespace ?? "", annotationsOf(claim)[ANNOTATIONS.selectedNode], cluster);
  if (turn !== undefined) return reportWait(draft, turn);
  const certificates = proxyCertificatesFor(request, cluster);
  if (certificates !== undefined && "missing" in certificates) {
    draft.requeue(WAIT_POLL_MS);
    return reportBlocked(draft, claim, "ErrStartingPod", certificates.missing);
  }
  const rejected = rejectedCreate(draft.observed, "ConfigMap", proxyConfigMapName(claim.metadata.name));
  if (rejected !== undefined) return reportRejection(draft, claim, rejected);

  if (certificates !== undefined) provideProxyCopy(draft, claim, certificates);
  const nbd = currentExport(draft.observed, claim);
  createWorker(draft, claim, workerPod({ claim, target, request, nbd, placement, cluster }));
}

/** Starts a clone or upload worker. The limits on concurrent imports do not apply to these. */
export function startReceiver(draft: DataVolumeDraft, claim: Claim, task: Omit<TaskPod, "role" | "nodeName">): void {
  const { target, cluster } = draft.observed;
  createWorker(
    draft,
    claim,
    taskPod({ ...task, role: POD_ROLES.receiver, nodeName: pinnedNode(claim, target, cluster) }, cluster),
  );
}

/**
 * Reports that a limit on concurrent imports or clones delays the worker. Only the DataVolume's status shows this; the
 * PVC's annotations are left alone.
 */
export function reportWait(draft: DataVolumeDraft, message: string): void {
  draft.requeue(WAIT_POLL_MS);
  draft.problem("WaitingForTurn", message, { condition: "Running" });
}

/**
 * Runs the checks that every kind of worker must pass before it starts.
 * @returns the worker's placement, or undefined after reporting a failed check
 */
export function admitWorker(draft: DataVolumeDraft, claim: Claim): Placement | undefined {
  const [user] = draft.observed.users;
  const parsed = workerPlacement(draft.observed, claim);
  const rejected = rejectedCreate(draft.observed, "Pod", workerNameOf(claim));
  if (user !== undefined) {
    const { namespace = "", name } = user.metadata;
    draft.requeue(WAIT_POLL_MS);
    const message = `pod ${namespace}/${name} using PersistentVolumeClaim ${claim.metadata.name}`;
    reportBlocked(
      draft,
      claim,
      operationOfFilled(claim) === "import" ? "ImportTargetInUse" : "UploadTargetInUse",
      message,
    );
  } else if ("refused" in parsed) reportBlocked(draft, claim, "ErrPlacement", parsed.refused);
  else if (rejected === undefined) return parsed.placement;
  else reportRejection(draft, claim, rejected);
  return undefined;
}

/** Creates the pod, and records which request and which value of the retry annotation it was created for. */
function createWorker(draft: DataVolumeDraft, claim: Claim, pod: Pod): void {
  const retry = retryRequest(draft.observed);
  if (retry !== undefined) draft.annotate(claim, { [ANNOTATIONS.retried]: retry });
  const annotations = { [ANNOTATIONS.requestHash]: requestHash(draft.observed, claim) };
  draft.create(applyPatch(pod, { metadata: { annotations } }), "worker");
  const { dataVolume, target = claim } = draft.observed;
  const { limitRate } = currentRequest(draft.observed, claim);
  if (limitRate === undefined || readRate(limitRate) !== undefined) return;
  const message = `${ANNOTATIONS.limitRate} is ignored, because it is not a positive number of bytes per second, such as 50M. Correct it, and delete the worker's pod`;
  draft.event(dataVolume ?? target, "Warning", "RateNotValid", message);
}

/** True if only a worker pod would get the PVC bound. */
function needsFirstConsumer(claim: Claim, facts: ClusterFacts): boolean {
  if (claim.status?.phase === "Bound" || annotationsOf(claim)[ANNOTATIONS.selectedNode] !== undefined) return false;
  return waitsForFirstConsumer(findClass(facts, claim.spec.storageClassName));
}

/** Annotates the PVC as if a worker had succeeded. */
function completeWithoutWorker(draft: DataVolumeDraft, claim: Claim): void {
  ensureLabel(draft, claim);
  const annotations = {
    ...completeAnnotations(claim, workerName(claim.metadata.name)),
    ...finishedStageAnnotations(claim),
  };
  recordState(draft, claim, stopped("Completed", COMPLETE), { annotations });
  emitSuccessEvent(draft, claim);
}

function reportBlocked(draft: DataVolumeDraft, claim: Claim, reason: Reason, message: string): void {
  recordState(draft, claim, stopped(reason, message), { event: reason });
}

/**
 * Why the import limits make a worker wait; undefined if it may start. The per-node limit applies only if the PVC has a
 * selected node.
 */
export function waitsForTurn(namespace: string, node: string | undefined, cluster: ClusterFacts): string | undefined {
  const { maxImports, maxImportsPerNode } = cluster.settings;
  if (maxImports === 0 && maxImportsPerNode === 0) return undefined;
  const { workers } = cluster;
  if (maxImports > 0 && (workers.mustYield?.(namespace) === true || workers.total >= maxImports)) {
    return `waiting for another import to end: at most ${maxImports} run at a time`;
  }
  if (maxImportsPerNode === 0 || node === undefined || (workers.byNode.get(node) ?? 0) < maxImportsPerNode) {
    return undefined;
  }
  return `waiting for another import on node ${node} to end: at most ${maxImportsPerNode} run there at a time`;
}

/** Reports that the pod, or an object that it needs, was rejected. */
function reportRejection(draft: DataVolumeDraft, claim: Claim, rejected: Rejection): void {
  const name = workerNameOf(claim);
  const reason = rejectionReason(rejected, "ErrStartingPod");
  const cause = operationOfFilled(claim) === "clone" ? rejectionText(rejected, NEEDS_TWO_PODS) : rejected.message;
  recordState(draft, claim, stopped(reason, `Error starting pod '${name}': ${cause}`), {
    annotations: { [ANNOTATIONS.podPhase]: "Failed" },
    event: reason,
  });
}
