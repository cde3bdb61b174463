/**
 * Removes a clone's temporary objects.
 */
import { cloneTargetUid } from "../../../api/clone-objects.ts";
import type { Claim } from "../../../api/kube.ts";
import { isLeaving } from "../../../api/metadata.ts";
import { claimToFill, isFilled } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { Clone } from "./temporary-objects.ts";

/** Removes what is no longer needed: everything if the target is gone, and all but the filled PVC once that is done. */
export function removeTemporaryObjects(draft: DataVolumeDraft): void {
  const { target, cloneObjects, prime, worker } = draft.now;
  const claim = claimToFill(draft.now);
  const isDone = target !== undefined && (isFilled(target) || (claim !== undefined && isFilled(claim)));
  for (const object of cloneObjects) {
    if (isLeaving(object)) continue;
    const isCurrent = cloneTargetUid(object) === target?.metadata.uid && !isLeaving(target);
    // The handover removes these two.
    const isInHandover = [prime, worker].some((one) => one?.metadata.uid === object.metadata.uid);
    if (!isCurrent || (isDone && !isInHandover)) draft.delete(object);
  }
}

/** A PVC whose temporary snapshot was deleted would wait for ever, so the clone starts again. */
export function restartWithoutSnapshot({ draft, source, names }: Clone, claim: Claim): void {
  if (isLeaving(claim)) return;
  const snapshot = draft.now.lookup.get("VolumeSnapshot", source.namespace, names.snapshot);
  if (claim.spec.dataSourceRef?.name === names.snapshot && (snapshot === undefined || isLeaving(snapshot)))
    draft.delete(claim);
}
