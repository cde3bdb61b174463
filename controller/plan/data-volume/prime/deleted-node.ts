/**
 * A prime's pods are pinned to its selected node. When that Node is deleted, the disk is filled again on another.
 */
import { storageSource } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { holdsStage } from "../../common/checkpoints.ts";
import { isFilled, operationOf } from "../../common/claim-state.ts";
import { awaitedNode } from "../../common/pod/running-state.ts";
import { NODE_POLL_MS, discard } from "../stalled-objects.ts";
import { warnOnce } from "../claim-events.ts";
import { claimToFill, fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasTerminalError, isRetryDue } from "../worker/retry.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { wantsPrime } from "./prime.ts";

/**
 * The selected nodes of the target and its prime, which must be checked for deletion. Empty while the worker is on a
 * node, since Kubernetes itself removes a pod whose Node is gone.
 */
export function selectedNodes(observed: ObservedDataVolume): readonly string[] {
  const { target, worker } = observed;
  const hasNode = worker !== undefined && awaitedNode(worker) === undefined;
  if (target === undefined || hasNode || isTerminating(target)) return [];
  if (fillPath(target) !== "populator" || !wantsPrime(target, observed)) return [];
  return [
    ...new Set([target, claimToFill(observed)].flatMap((one) => annotationsOf(one)[ANNOTATIONS.selectedNode] || [])),
  ];
}

export function isOnDeletedNode(claim: Claim | undefined, { lostNodes }: ObservedDataVolume): boolean {
  return lostNodes?.get(annotationsOf(claim)[ANNOTATIONS.selectedNode] ?? "") === "deleted";
}

/**
 * Deletes a prime whose selected node was deleted, since its volume may have been local to that node.
 * @returns whether the pass has to wait
 */
export function leaveDeletedNode(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const { target, dataVolume } = observed;
  const prime = claimToFill(observed);
  if (target === undefined || selectedNodes(observed).length === 0) return false;
  // The worker is waiting for a cordoned node. Keep checking, since a drained node is often deleted next.
  if (observed.worker !== undefined) draft.requeue(NODE_POLL_MS);
  if (prime !== undefined && (holdsDisk(prime) || (hasTerminalError(prime) && !isRetryDue(observed, prime))))
    return false;
  const pinned = [prime, target].filter((claim) => isOnDeletedNode(claim, observed) && !isTerminating(claim));
  if (pinned.length === 0) return false;
  const node = annotationsOf(pinned[0])[ANNOTATIONS.selectedNode];
  // The user has named this node on the DataVolume, and it may not have joined the cluster yet. So wait for it instead
  // of choosing another.
  if (annotationsOf(dataVolume)[ANNOTATIONS.selectedNode] === node) {
    const remedy = `Let it join, or remove the annotation ${ANNOTATIONS.selectedNode} from the DataVolume to allow any node. If the name is misspelt, delete the DataVolume and create it again`;
    return waitForUser(draft, target, `Node ${node} does not exist. ${remedy}`);
  }
  if (holdsStage(prime)) {
    // The copy cannot be made again, so the scheduler looks for a node that reaches its volume.
    for (const claim of pinned)
      if (claim !== undefined) draft.annotate(claim, { [ANNOTATIONS.selectedNode]: undefined });
    if (observed.worker !== undefined) removeWorker(draft, observed.worker);
    return true;
  }
  if (prime !== undefined && pinned.includes(prime)) {
    // An upload may have finished without its pod reporting it. Only the user can send the data again, so keep the
    // prime.
    if (operationOf(target) === "upload" && prime.status?.phase === "Bound") {
      draft.annotate(prime, { [ANNOTATIONS.podReady]: "false", [ANNOTATIONS.uploadAddress]: undefined });
      const cause = `Node ${node} is gone, and PVC ${prime.metadata.name} may hold an upload that finished without being reported`;
      return waitForUser(
        draft,
        target,
        `${cause}. Save what you need of it, and delete it to upload again, which destroys what it holds`,
      );
    }
    if (!discard(draft, prime)) return true;
  }
  if (pinned.includes(target)) draft.annotate(target, { [ANNOTATIONS.selectedNode]: undefined });
  draft.event(
    dataVolume ?? target,
    "Warning",
    "NodeDeleted",
    `Node ${node} is gone: the disk is populated on another node`,
  );
  return true;
}

function waitForUser(draft: DataVolumeDraft, target: Claim, message: string): true {
  if (draft.observed.dataVolume === undefined) warnOnce(draft, target, "NodeNotReady", message);
  else draft.problem("NodeNotReady", message, { condition: "Running" });
  draft.requeue(NODE_POLL_MS);
  return true;
}

function holdsDisk(prime: Claim): boolean {
  return isFilled(prime) || (storageSource(prime) !== undefined && prime.status?.phase === "Bound");
}
