/**
 * Deletes worker pods: at once if their PVC is terminating, since they block its deletion; otherwise after they exit,
 * unless `pod.retainAfterCompletion` is set. A prime's worker stays until the handover is done, because the status step
 * reads its exit time. Leaving ended pods to the garbage collector would save one write, but cost
 * kube-controller-manager ten API calls, two of which list all pods of the namespace.
 */
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { isFilled } from "../../common/claim-state.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { reservedVolume } from "../handover/volume-reservation.ts";
import type { ObservedDataVolume } from "../observed.ts";

/** The retry interval while the garbage collector has yet to remove an earlier owner's pod or scratch PVC. */
export const GC_WAIT_MS = 5000;

/** Whether the PVC owns the pod. The name is not enough, since another pod may have a worker's name. */
export function isWorkerOf({ metadata: { ownerReferences = [] } }: Pod, claim: Claim): boolean {
  return ownerReferences.some(({ uid }) => uid === claim.metadata.uid);
}

export function removeWorker(draft: DataVolumeDraft, pod: Pod): void {
  if (!isTerminating(pod) && !hasUnseenScratchVolume(draft.observed, pod)) draft.delete(pod);
}

/** The scratch PVC goes with its pod, so a PV that the cache lacks so far would miss its protection. */
function hasUnseenScratchVolume({ scratch, lookup }: ObservedDataVolume, pod: Pod): boolean {
  if (scratch === undefined || !isControlledBy(scratch, pod) || scratch.status?.phase === "Lost") return false;
  const hasVolume = Boolean(scratch.spec.volumeName) || ["Running", "Succeeded"].includes(pod.status?.phase ?? "");
  return hasVolume && lookup.volumeOf(scratch) === undefined;
}

/** Removes the worker of a PVC that is terminating or no longer needs filling. */
export function removeWithClaim(draft: DataVolumeDraft, pod: Pod): void {
  const claim = claimToFill(draft.observed) ?? draft.observed.target;
  if (claim !== undefined && isWorkerOf(pod, claim)) removeWorker(draft, pod);
}

/**
 * Deletes an ended worker, unless it is retained or the handover is still running. Call this only after adding the
 * pod's result to the PVC's annotations.
 */
export function removeEndedWorker(draft: DataVolumeDraft, pod: Pod): void {
  const isRetained = annotationsOf(claimToFill(draft.observed))[ANNOTATIONS.podRetain] === "true";
  if (!isRetained && !isHandingOver(draft.observed)) removeWorker(draft, pod);
}

/** The prime is filled, but its PV is not yet rebound or its reclaim policy not yet restored. */
function isHandingOver(observed: ObservedDataVolume): boolean {
  const { target, reserved } = observed;
  const claim = claimToFill(observed);
  if (target === undefined || claim === undefined || claim === target || !isFilled(claim)) return false;
  return target.status?.phase !== "Bound" || reservedVolume(target.metadata, reserved) !== undefined;
}
