/**
 * The handover step: copies the worker's state from the prime to the target and, once the worker has succeeded, moves the PV in
 * two patches, each with a resourceVersion precondition:
 * 1. The PV is reserved for the target, its reclaim policy becomes Retain, and its claimRef is set to the target.
 *    Kubernetes binds the target and marks the prime Lost.
 * 2. Once the target is bound, the policy is restored. With the worker gone, the prime can then be deleted.
 * If the target is deleted, the reservation is removed and the original policy applies.
 */
import type { Claim, ObjectMeta, ObjectReference, Volume } from "../../../api/kube.ts";
import { joinPatches, type MergePatch } from "../../../api/merge-patch.ts";
import { annotationsOf, isMarked, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { holdsStage } from "../../common/checkpoints.ts";
import { diskState, isFilled } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { warnOnce } from "../claim-events.ts";
import { claimToFill, fillPath, primeRef } from "../claim-to-fill.ts";
import { checkTemporaryObject } from "../clone/permission.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { mirrorPrime } from "./mirror.ts";
import { endReservation, isReservedFor, reserveVolume, reservedVolume } from "./volume-reservation.ts";

export function planHandover(draft: DataVolumeDraft): void {
  const { target, reserved } = draft.observed;
  for (const volume of reserved) {
    if (target === undefined || !isReservedFor(volume, target.metadata))
      patchVolume(draft, volume, endReservation(volume));
  }
  if (target?.metadata.uid === undefined || isTerminating(target)) return;
  if (fillPath(target) !== "populator" || target.status?.phase === "Lost") return;
  const prime = claimToFill(draft.observed);
  if (target.status?.phase === "Bound") {
    const { lookup } = draft.observed;
    if (prime?.metadata.uid === undefined || haveSameVolume(target, prime)) finishHandover(draft, target, prime);
    else if (isFilled(prime) || holdsStage(prime) || diskState(target, lookup) !== "finished")
      warnOfOtherVolume(draft, target, prime);
    // The target is already finished, so this unfilled prime is a leftover that a previous controller leader created
    // too late.
    else deleteData(draft, prime, { madeFor: "target", cause: "retired" }, lookup);
    return;
  }
  // The permission was checked before the PV was reserved, so a reserved PV needs no second check.
  const isReserved = reservedVolume(target.metadata, draft.observed.reserved) !== undefined;
  const denied = prime === undefined || isReserved ? undefined : checkTemporaryObject(prime, draft.observed);
  if (denied !== undefined) return warnOnce(draft, target, denied.reason, denied.message);
  // A prime that this pass creates has no state to copy yet.
  if (prime?.metadata.uid !== undefined) mirrorPrime(draft, target, prime);
  handOver(draft, target, prime);
}

/** Takes the next step in rebinding the PV to the unbound target. */
function handOver(draft: DataVolumeDraft, target: Claim, prime: Claim | undefined): void {
  const reservedPv = reservedVolume(target.metadata, draft.observed.reserved);
  if (reservedPv !== undefined) {
    const { claimRef } = reservedPv.spec;
    // 0.16.0 and older reserved it first. Rebind even if the prime is gone: the claimRef still has the prime's name, which
    // contains the target's UID and so proves that the PV was filled for this target.
    if (isOfPrime(claimRef, target)) patchVolume(draft, reservedPv, { spec: { claimRef: referenceTo(target) } });
    else if (!refersTo(claimRef, target.metadata)) warnOfTakenVolume(draft, target, reservedPv);
    return;
  }
  if (prime?.metadata.uid === undefined || !isFilled(prime) || !isMarked(prime)) return;
  const { volume } = draft.observed;
  if (volume === undefined || volume.metadata.name !== prime.spec.volumeName) {
    if (prime.status?.phase === "Lost") {
      const { name } = prime.metadata;
      warnOnce(
        draft,
        target,
        "ErrClaimLost",
        `The volume of claim ${name} is gone: delete this claim to import again; it holds no data`,
      );
    }
    return;
  }
  const { claimRef } = volume.spec;
  if (refersTo(claimRef, target.metadata)) return;
  if (!refersTo(claimRef, prime.metadata)) return warnOfTakenVolume(draft, target, volume);
  const rebind = { spec: { claimRef: referenceTo(target) } };
  patchVolume(draft, volume, joinPatches(reserveVolume(volume, target.metadata), rebind));
}

/**
 * Ends the handover once the target is bound: restores the PV's reclaim policy if it was reserved, and deletes the
 * prime.
 */
function finishHandover(draft: DataVolumeDraft, target: Claim, prime: Claim | undefined): void {
  if (prime?.metadata.uid !== undefined) mirrorPrime(draft, target, prime);
  const isRetained = annotationsOf(prime)[ANNOTATIONS.podRetain] === "true";
  const reservedPv = reservedVolume(target.metadata, draft.observed.reserved);
  if (reservedPv !== undefined) {
    patchVolume(draft, reservedPv, endReservation(reservedPv));
    if (prime !== undefined && isRetained) {
      draft.event(
        prime,
        "Normal",
        "RetainedPVCPrime",
        `PVC Prime ${prime.metadata.name} is kept, as its annotation asks`,
      );
    }
  }
  // Delete the prime only once it is Lost, which shows that its PV now belongs to the target. Deleting it earlier could
  // delete the PV.
  if (prime?.metadata.uid === undefined || isTerminating(prime)) return;
  if (prime.status?.phase !== "Lost" || !isFilled(prime) || isRetained) return;
  deleteData(draft, prime, { madeFor: "target", cause: "retired" }, draft.observed.lookup);
}

/** Reports that the target was bound to another PV in the meantime. The filled PV stays bound to the prime. */
function warnOfOtherVolume(draft: DataVolumeDraft, target: Claim, prime: Claim): void {
  const reservedPv = reservedVolume(target.metadata, draft.observed.reserved);
  if (reservedPv !== undefined) patchVolume(draft, reservedPv, endReservation(reservedPv));
  const { volumeName = "" } = target.spec;
  const message = `The PVC is bound to volume ${volumeName}, which is not the one that claim ${prime.metadata.name} fills`;
  warnOnce(draft, target, "ErrClaimNotFilled", message);
}

function warnOfTakenVolume(draft: DataVolumeDraft, target: Claim, volume: Volume): void {
  const message = `Volume ${volume.metadata.name}, which was filled for this claim, has been given to another claim`;
  warnOnce(draft, target, "ErrClaimNotFilled", message);
}

function haveSameVolume(target: Claim, prime: Claim): boolean {
  return target.spec.volumeName !== undefined && target.spec.volumeName === prime.spec.volumeName;
}

function refersTo(reference: ObjectReference | undefined, { namespace, name, uid }: ObjectMeta): boolean {
  return reference?.namespace === namespace && reference?.name === name && reference?.uid === uid;
}

function isOfPrime(reference: ObjectReference | undefined, target: Claim): boolean {
  const { namespace, name } = primeRef(target);
  return reference?.namespace === namespace && reference?.name === name;
}

/**
 * A claimRef to the PVC, as a merge patch. Kubernetes' binder omits kind and apiVersion, so the patch sets them to
 * null.
 */
function referenceTo({
  metadata: { namespace, name, uid, resourceVersion },
}: Claim): Readonly<Record<string, unknown>> {
  return { apiVersion: null, kind: null, namespace, name, uid, resourceVersion: resourceVersion ?? null };
}

/**
 * Patches a PV with a resourceVersion precondition. If the API server has just rejected a patch of it, warns instead.
 */
function patchVolume(draft: DataVolumeDraft, volume: Volume, patch: MergePatch): void {
  const { rejected, target } = draft.observed;
  if (rejected?.do === "patch" && rejected.kind === volume.kind && rejected.name === volume.metadata.name) {
    const message = `Volume ${rejected.name} cannot be changed: ${rejected.message}`;
    if (target?.metadata.uid !== undefined) warnOnce(draft, target, "ErrHandingOver", message);
    return;
  }
  draft.patch(volume, patch, { checked: true });
}
