/**
 * Reports a pod or PVC of the import that is stuck: its node is down, or its deletion does not finish. Only an
 * administrator can tell that an unresponsive node has stopped writing, so nothing is deleted by force.
 */
import { cloneTargetUid } from "../../api/clone-objects.ts";
import type { Claim, KubeObject, Pod, Snapshot } from "../../api/kube.ts";
import { hasEnded } from "../../api/pods.ts";
import { ageMs } from "../../api/time.ts";
import { deleteData } from "../common/delete-data.ts";
import type { DataVolumeDraft } from "./draft.ts";
import type { ObservedDataVolume } from "./observed.ts";

/** An object counts as stuck this long after the end of its deletion grace period, or after its scheduling. */
const STALLED_AFTER_MS = 60_000;

export function reportStalledObjects(draft: DataVolumeDraft): void {
  const { dataVolume, target, prime, worker, scratch, cloneObjects } = draft.observed;
  if (dataVolume === undefined || dataVolume.status?.phase === "Succeeded") return;
  const current = cloneObjects.filter((object) => cloneTargetUid(object) === target?.metadata.uid);
  const objects = [worker, ...current, prime, scratch].filter((object) => object !== undefined);
  const pod = objects.find((object) => object.kind === "Pod" && isNodeSilent(draft, object as Pod)) as Pod | undefined;
  if (pod !== undefined) {
    const { metadata, spec } = pod;
    const cause = `Pod ${metadata.namespace}/${metadata.name} is on node ${spec.nodeName}, which does not respond`;
    const remedy =
      "Bring the node back, or shut it down and delete its Node object to continue elsewhere; volumes that are local to it are then unreachable";
    return draft.problem("NodeNotReady", `${cause}. ${remedy}`, { condition: "Running" });
  }
  const terminating = objects.find((object) => isOverdue(draft, object.metadata.deletionTimestamp));
  if (terminating === undefined) return;
  const { kind, metadata } = terminating;
  const message = `${kind} ${metadata.namespace}/${metadata.name} is being deleted${keptBy(draft, terminating)}`;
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
export function keptBy({ observed: { lookup } }: DataVolumeDraft, object: KubeObject): string {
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
 * The nodes of this import's pods that have been unready for a while, whose Node objects must be fetched. When a node
 * stops responding, Kubernetes does not update a pod that is already unready, so only the Node shows it.
 */
export function nodesOfUnreadyPods({ worker, cloneObjects, now }: ObservedDataVolume): readonly string[] {
  const pods = [worker, ...cloneObjects].filter((object): object is Pod => object?.kind === "Pod");
  return pods.flatMap((pod) =>
    isUnready(pod) && ageMs(pod, now) >= STALLED_AFTER_MS ? (pod.spec.nodeName ?? []) : [],
  );
}

function isUnready(pod: Pod): boolean {
  return !hasEnded(pod) && pod.status?.conditions?.find(({ type }) => type === "Ready")?.status === "False";
}

function isNodeSilent(draft: DataVolumeDraft, pod: Pod): boolean {
  const { metadata, spec, status } = pod;
  if (spec.nodeName === undefined || hasEnded(pod)) return false;
  const condition = (type: string) => status?.conditions?.find((one) => one.type === type);
  // When a node stops responding, the node controller sets only Ready to False, without the reason that a kubelet would
  // give.
  const ready = condition("Ready");
  if (ready?.status === "False" && !ready.reason && condition("ContainersReady")?.status === "True") return true;
  if (draft.observed.lostNodes?.get(spec.nodeName) === "silent") return true;
  if (isUnready(pod)) draft.requeue(STALLED_AFTER_MS);
  const isUnseen = status?.phase === "Pending" && status.containerStatuses === undefined;
  return isUnseen && isOverdue(draft, condition("PodScheduled")?.lastTransitionTime ?? metadata.creationTimestamp);
}

/** Whether STALLED_AFTER_MS has passed since `since`. If not, requeues for the remaining time. */
function isOverdue(draft: DataVolumeDraft, since: string | undefined): boolean {
  const restMs = Date.parse(since ?? "") + STALLED_AFTER_MS - draft.observed.now.getTime();
  if (restMs > 0) draft.requeue(restMs);
  return restMs <= 0;
}
