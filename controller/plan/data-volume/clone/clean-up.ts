/**
 * Removes a clone's temporary objects.
 */
import { cloneTargetUid } from "../../../api/clone-objects.ts";
import type { Claim, KubeObject, Snapshot } from "../../../api/kube.ts";
import { isLeaving, annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS, populatorSourceName } from "../../../api/names.ts";
import { POD_ROLES } from "../../../api/pods.ts";
import { isFilled } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { reservedVolume } from "../handover/volume-reservation.ts";
import { hasFinishedTarget } from "./grant.ts";
import { checkTemporaryObject } from "./permission.ts";
import type { Clone } from "./temporary-objects.ts";

/**
 * Removes what is no longer needed: everything if the target is gone, what the clone has no permission for, and all but the filled
 * PVC once that is done.
 */
export function removeTemporaryObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects, prime, worker, promised, lookup } = draft.now;
  const claim = claimToFill(draft.now);
  const isDone = target !== undefined && (isFilled(target) || (claim !== undefined && isFilled(claim)));
  const hasCrossed =
    hasFinishedTarget(draft.now) || (target && reservedVolume(target.metadata, promised)) !== undefined;
  for (const object of cloneObjects) {
    if (isLeaving(object)) continue;
    const isCurrent = cloneTargetUid(object) === target?.metadata.uid && !isLeaving(target);
    const isPermitted = hasCrossed || checkTemporaryObject(object, draft.now) === undefined;
    // The handover removes these two.
    const isInHandover = [prime, worker].some((one) => one?.metadata.uid === object.metadata.uid);
    if (isCurrent && isPermitted && (!isDone || isInHandover || isRetainedSender(object))) continue;
    if (object.kind === "Pod") draft.delete(object);
    else deleteData(draft, object as Claim | Snapshot, { madeFor: "target", cause: "retired" }, lookup);
  }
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
