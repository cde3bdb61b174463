/**
 * Removes a clone's temporary objects.
 */
import { cloneTargetUid } from "../../../api/clone-objects.ts";
import type { Claim, KubeObject, Pod, Snapshot } from "../../../api/kube.ts";
import { isLeaving, annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS, populatorSourceName } from "../../../api/names.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { isFilled } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { reservedVolume } from "../handover/volume-reservation.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { hasFinishedTarget } from "./grant.ts";
import { checkTemporaryObject } from "./permission.ts";
import type { Clone } from "./temporary-objects.ts";

/**
 * Removes what the clone has no permission for. It comes before any patch of a tenant's object, which the tenant could make fail
 * to keep a sender running.
 */
export function removeUnpermittedObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects, promised } = draft.now;
  const hasCrossed =
    hasFinishedTarget(draft.now) || (target && reservedVolume(target.metadata, promised)) !== undefined;
  for (const object of cloneObjects) {
    if (hasCrossed && isInHandover(object, draft.now)) continue;
    if (checkTemporaryObject(object, draft.now) !== undefined) remove(draft, object);
  }
}

/** Removes what is no longer needed: everything if the target is gone, and all but the filled PVC once that is done. */
export function removeTemporaryObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects } = draft.now;
  const claim = claimToFill(draft.now);
  const isDone = target !== undefined && (isFilled(target) || (claim !== undefined && isFilled(claim)));
  for (const object of cloneObjects) {
    const isCurrent = cloneTargetUid(object) === target?.metadata.uid && !isLeaving(target);
    if (!isCurrent || (isDone && !isInHandover(object, draft.now) && !isRetainedSender(object))) remove(draft, object);
  }
}

/** The handover removes these two. */
function isInHandover({ metadata: { uid } }: KubeObject, { prime, worker }: ObservedDataVolume): boolean {
  return [prime, worker].some((one) => one?.metadata.uid === uid);
}

function remove(draft: DataVolumeDraft, object: KubeObject): void {
  if (object.kind === "Pod") removeWorker(draft, object as Pod);
  else deleteData(draft, object as Claim | Snapshot, { madeFor: "target", cause: "retired" }, draft.now.lookup);
}

function isRetainedSender(object: KubeObject): boolean {
  const isSender = object.metadata.labels?.[LABELS.workerRole] === POD_ROLES.sender;
  return isSender && annotationsOf(object)[ANNOTATIONS.podRetain] === "true";
}

/** CDI makes a VolumeCloneSource for each DataVolume, in the source's namespace, where no owner reference reaches. */
export function removeCdiCloneSource(draft: DataVolumeDraft): void {
  const { dataVolume, target, namespace, lookup } = draft.now;
  if (dataVolume === undefined || (dataVolume.status?.phase !== "Succeeded" && !isLeaving(dataVolume))) return;
  const place = annotationsOf(target)[ANNOTATIONS.dataSourceNamespace] || namespace;
  const found = lookup.get("VolumeCloneSource", place, populatorSourceName("clone", dataVolume.metadata.uid ?? ""));
  if (found !== undefined && !isLeaving(found)) draft.delete(found);
}

/** A PVC whose temporary snapshot was deleted would wait for ever, so the clone starts again. */
export function restartWithoutSnapshot({ draft, source, names }: Clone, claim: Claim): void {
  const snapshot = draft.now.lookup.get("VolumeSnapshot", source.namespace, names.snapshot);
  if (claim.spec.dataSourceRef?.name === names.snapshot && (snapshot === undefined || isLeaving(snapshot)))
    deleteData(draft, claim, { madeFor: "target", cause: "retired" }, draft.now.lookup);
}
