/**
 * Removes a clone's temporary objects.
 */
import type { CloneStrategy } from "../../../api/cdi.ts";
import { cloneObjectNames, cloneTargetUid } from "../../../api/clone-objects.ts";
import { storageSource, type CloneSource } from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim, KubeObject, Pod, Snapshot } from "../../../api/kube.ts";
import { isTerminating, annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS, populatorSourceName } from "../../../api/names.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { hasFinishedTarget, isFilled } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { reservedVolume } from "../handover/volume-reservation.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { discard } from "../stalled-objects.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { checkTemporaryObject, copiesOnly } from "./permission.ts";
import type { Clone } from "./temporary-objects.ts";

/**
 * Removes the temporary objects that the clone has no permission for. This runs before any patch of a tenant's object:
 * the tenant could make that patch fail, which stops the plan and would leave a pod reading the source.
 */
export function removeUnpermittedObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects, reserved } = draft.observed;
  const isHandedOver =
    hasFinishedTarget(draft.observed) || (target && reservedVolume(target.metadata, reserved)) !== undefined;
  for (const object of cloneObjects) {
    if (isHandedOver && isInHandover(object, draft.observed)) continue;
    if (checkTemporaryObject(object, draft.observed) !== undefined) remove(draft, object);
  }
}

/**
 * Removes temporary objects that are no longer needed: all of them if the target is gone, and once the copy is done,
 * all but those that the handover still needs.
 */
export function removeTemporaryObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects } = draft.observed;
  const claim = claimToFill(draft.observed);
  const isDone = target !== undefined && (isFilled(target) || (claim !== undefined && isFilled(claim)));
  for (const object of cloneObjects) {
    if (object.kind === "VolumeSnapshot") dropSnapshotContent(draft, object as Snapshot);
    const isCurrent = cloneTargetUid(object) === target?.metadata.uid && !isTerminating(target);
    if (!isCurrent || (isDone && !isInHandover(object, draft.observed) && !isRetainedSender(object)))
      remove(draft, object);
  }
}

/**
 * Makes sure that a temporary snapshot's VolumeSnapshotContent is deleted with it, even if its class has the policy
 * Retain. A snapshot that was bound to pre-existing content is skipped, since decant did not create that content.
 */
function dropSnapshotContent(draft: DataVolumeDraft, snapshot: Snapshot): void {
  const { lookup, rejected } = draft.observed;
  if (storageSource(snapshot) === undefined || rejected?.kind === "VolumeSnapshotContent") return;
  const content = lookup.get("VolumeSnapshotContent", undefined, snapshot.status?.boundVolumeSnapshotContentName ?? "");
  if (content !== undefined && content.spec.volumeSnapshotRef?.uid === snapshot.metadata.uid)
    draft.patch(content, { spec: { deletionPolicy: "Delete" } });
}

/** True for the prime and its worker pod, which are deleted as part of the handover. */
function isInHandover({ metadata: { uid } }: KubeObject, { prime, worker }: ObservedDataVolume): boolean {
  return [prime, worker].some((one) => one?.metadata.uid === uid);
}

function remove(draft: DataVolumeDraft, object: KubeObject): void {
  if (object.kind === "Pod") removeWorker(draft, object as Pod);
  else deleteData(draft, object as Claim | Snapshot, { madeFor: "target", cause: "retired" }, draft.observed.lookup);
}

function isRetainedSender(object: KubeObject): boolean {
  const isSender = object.metadata.labels?.[LABELS.workerRole] === POD_ROLES.sender;
  return isSender && annotationsOf(object)[ANNOTATIONS.podRetain] === "true";
}

/**
 * Deletes the VolumeCloneSource that CDI created for a DataVolume. It is in the source's namespace and has no owner
 * reference, so the garbage collector would leave it.
 */
export function removeCdiCloneSource(draft: DataVolumeDraft): void {
  const { dataVolume, target, namespace, lookup } = draft.observed;
  if (dataVolume === undefined || (dataVolume.status?.phase !== "Succeeded" && !isTerminating(dataVolume))) return;
  const sourceNamespace = annotationsOf(target)[ANNOTATIONS.dataSourceNamespace] || namespace;
  const name = populatorSourceName("clone", dataVolume.metadata.uid ?? "");
  const found = lookup.get("VolumeCloneSource", sourceNamespace, name);
  if (found !== undefined && !isTerminating(found)) draft.delete(found);
}

/**
 * The clone's temporary objects. They are looked up by name rather than by label, because the clone would use an object
 * of such a name even if it had no label.
 */
export function currentObjects({ namespace }: CloneSource, target: Claim, lookup: Lookup): readonly KubeObject[] {
  const names = cloneObjectNames(target.metadata.uid ?? "");
  return [
    lookup.get("PersistentVolumeClaim", namespace, names.claim),
    lookup.get("PersistentVolumeClaim", namespace, names.restored),
    lookup.get("VolumeSnapshot", namespace, names.snapshot),
    lookup.get("Pod", namespace, names.sender),
    lookup.get("Pod", namespace, names.prep),
  ].filter((object) => object !== undefined);
}

/**
 * Removes temporary objects that were made for another source or strategy. For example, an empty PVC that pods were to
 * fill must not be mistaken for one that the storage has cloned.
 * @returns whether there are any, in which case the clone has to wait
 */
export function removeOutdatedObjects(
  { draft, source, names }: Clone<CloneSource>,
  strategy: CloneStrategy,
  objects: readonly KubeObject[],
): boolean {
  const restoredFrom = strategy === "snapshot" ? "snapshot" : source.kind;
  const isCopied = ({ status }: Snapshot): boolean =>
    status?.readyToUse === true ||
    draft.observed.lookup.get("PersistentVolumeClaim", source.namespace, names.restored) !== undefined;
  const isOfStrategy = (object: KubeObject): boolean => {
    const { name } = object.metadata;
    if (name === names.claim)
      return storageSource(object as Claim)?.kind === (strategy === "copy" ? undefined : restoredFrom);
    if (name === names.snapshot) return strategy === "snapshot" || isCopied(object as Snapshot);
    return (name === names.prep) !== (strategy === "copy");
  };
  const isOutdated = (object: KubeObject): boolean =>
    !isOfStrategy(object) || !copiesOnly(source, object, draft.observed);
  return discardAll(draft, objects.filter(isOutdated));
}

/**
 * Deletes the clone's temporary objects among `objects`.
 * @returns whether there are any
 */
export function discardAll(draft: DataVolumeDraft, objects: readonly KubeObject[]): boolean {
  const outdated = objects.filter((object) => cloneTargetUid(object) !== undefined);
  for (const object of outdated) {
    if (object.kind === "Pod") removeWorker(draft, object as Pod);
    else discard(draft, object as Claim | Snapshot);
  }
  return outdated.length > 0;
}

/**
 * Deletes a temporary PVC that was to be filled from a temporary snapshot which is now gone. The PVC would stay Pending
 * for ever; without it, the clone starts again.
 */
export function restartWithoutSnapshot({ draft, source, names }: Clone<CloneSource>, claim: Claim): void {
  const snapshot = draft.observed.lookup.get("VolumeSnapshot", source.namespace, names.snapshot);
  if (claim.spec.dataSourceRef?.name === names.snapshot && (snapshot === undefined || isTerminating(snapshot)))
    discard(draft, claim);
}
