/**
 * Reports a pod or PVC of the import that is stuck: its node is down, or its deletion does not finish. Only an
 * administrator can tell that an unresponsive node has stopped writing, so nothing is deleted by force.
 */
import { cloneTargetUid } from "../../api/clone-objects.ts";
import type { Claim, KubeObject, Pod, PodCondition, Snapshot } from "../../api/kube.ts";
import { OUT_OF_SERVICE_TAINT } from "../../api/names.ts";
import { hasEnded } from "../../api/pods.ts";
import { ageMs } from "../../api/time.ts";
import { deleteData } from "../common/delete-data.ts";
import type { DataVolumeDraft } from "./draft.ts";
import type { ObservedDataVolume } from "./observed.ts";
import { endingOf } from "./worker/ending.ts";
import { removeWorker } from "./worker/worker-removal.ts";

/** An object counts as stuck this long after the end of its deletion grace period, or after its scheduling. */
const STALLED_AFTER_MS = 60_000;

/** The interval at which a Node is checked again, because Nodes are not watched. */
export const NODE_POLL_MS = 15_000;

export function reportStalledObjects(draft: DataVolumeDraft): void {
  const { dataVolume, target, prime, worker, scratch, cloneObjects } = draft.observed;
  if (dataVolume === undefined || dataVolume.status?.phase === "Succeeded") return;
  const current = cloneObjects.filter((object) => cloneTargetUid(object) === target?.metadata.uid);
  const objects = [worker, ...current, prime, scratch].filter((object) => object !== undefined);
  const pod = objects.find((object): object is Pod => object.kind === "Pod" && detectSilentNode(draft, object as Pod));
  if (pod !== undefined) {
    const { metadata, spec } = pod;
    const cause = `Pod ${metadata.namespace}/${metadata.name} is on node ${spec.nodeName}, which does not respond`;
    const remedy = `Bring the node back, or shut it down and then give it the taint ${OUT_OF_SERVICE_TAINT}:NoExecute or delete its Node object. Volumes that are local to it stay unreachable`;
    return draft.problem("NodeNotReady", `${cause}. ${remedy}`, { condition: "Running" });
  }
  const terminating = objects.find((object) => waitUntilOverdue(draft, object.metadata.deletionTimestamp));
  if (terminating === undefined) return;
  const { kind, metadata } = terminating;
  const message = `${kind} ${metadata.namespace}/${metadata.name} is being deleted${keptBy(draft.observed, terminating)}`;
  draft.problem("WaitingForDeletion", message, { condition: "Running" });
}

/**
 * Deletes a temporary PVC or snapshot that has to be replaced, or reports what still uses it.
 * @returns false if the object is still in use
 */
export function discard(draft: DataVolumeDraft, object: Claim | Snapshot): boolean {
  const [holder] = deleteData(draft, object, { madeFor: "target", cause: "retired" }, draft.observed.lookup);
  if (holder === undefined) return true;
  const { kind, metadata } = object;
  const message = `${kind} ${metadata.namespace}/${metadata.name} has to be replaced, and stays until ${holder.kind} ${holder.metadata.name} is deleted`;
  draft.problem("WaitingForDeletion", message, { condition: "Running" });
  return false;
}

/** What delays the deletion of a terminating object, as a clause to append to a message. */
export function keptBy({ lookup }: ObservedDataVolume, object: KubeObject): string {
  const pods = object.kind === "PersistentVolumeClaim" ? lookup.podsMounting(object as Claim) : [];
  const pod = pods.find(({ spec }) => spec.nodeName !== undefined);
  if (pod !== undefined) return `, and stays until pod ${pod.metadata.name} is deleted`;
  const node = object.kind === "Pod" && !hasEnded(object as Pod) ? (object as Pod).spec.nodeName : undefined;
  if (node !== undefined)
    return `, and stays until node ${node} has stopped it, or is shut down and its Node object deleted`;
  const { finalizers = [] } = object.metadata;
  return finalizers.length === 0 ? "" : `, and stays until these finalizers are removed: ${finalizers.join(", ")}`;
}

/**
 * Deletes this import's pods on a node that is out of service. Kubernetes would not evict them, since a pod that is tied
 * to its volume's node tolerates every taint.
 */
export function leaveOutOfServiceNode(draft: DataVolumeDraft): void {
  for (const pod of unreadyPods(draft.observed)) {
    const loss = draft.observed.lostNodes?.get(pod.spec.nodeName ?? "");
    if (loss === "out-of-service" && endingOf(pod) === undefined) removeWorker(draft, pod);
    else draft.requeue(loss === undefined ? STALLED_AFTER_MS : NODE_POLL_MS);
  }
}

/**
 * The nodes of this import's pods that have been unready for a while, whose Node objects must be fetched. When a node
 * stops responding, Kubernetes does not update a pod that is already unready, so only the Node shows it.
 */
export function nodesOfUnreadyPods(observed: ObservedDataVolume): readonly string[] {
  const isSuspect = (pod: Pod): boolean => hasLostContact(pod) || ageMs(pod, observed.now) >= STALLED_AFTER_MS;
  return unreadyPods(observed).flatMap((pod) => (isSuspect(pod) ? (pod.spec.nodeName ?? []) : []));
}

function unreadyPods({ worker, cloneObjects }: ObservedDataVolume): readonly Pod[] {
  return [worker, ...cloneObjects]
    .filter((object): object is Pod => object?.kind === "Pod")
    .filter((pod) => pod.spec.nodeName !== undefined && !hasEnded(pod))
    .filter((pod) => conditionOf(pod, "Ready")?.status === "False" || isUnseen(pod));
}

function conditionOf({ status }: Pod, type: string): PodCondition | undefined {
  return status?.conditions?.find((one) => one.type === type);
}

/** No kubelet has reported on the pod yet. */
function isUnseen({ status }: Pod): boolean {
  return status?.phase === "Pending" && status.containerStatuses === undefined;
}

/** When a node stops responding, the node controller sets only Ready to False, and gives no reason as a kubelet would. */
function hasLostContact(pod: Pod): boolean {
  const ready = conditionOf(pod, "Ready");
  return ready?.status === "False" && !ready.reason && conditionOf(pod, "ContainersReady")?.status === "True";
}

function detectSilentNode(draft: DataVolumeDraft, pod: Pod): boolean {
  const { metadata, spec } = pod;
  if (spec.nodeName === undefined || hasEnded(pod)) return false;
  if (hasLostContact(pod) || draft.observed.lostNodes?.get(spec.nodeName) === "silent") return true;
  return (
    isUnseen(pod) &&
    waitUntilOverdue(draft, conditionOf(pod, "PodScheduled")?.lastTransitionTime ?? metadata.creationTimestamp)
  );
}

/** Whether STALLED_AFTER_MS has passed since `since`. If not, requeues for the remaining time. */
function waitUntilOverdue(draft: DataVolumeDraft, since: string | undefined): boolean {
  const restMs = Date.parse(since ?? "") + STALLED_AFTER_MS - draft.observed.now.getTime();
  if (restMs > 0) draft.requeue(restMs);
  return restMs <= 0;
}
