/**
 * A backup that was taken during an import restores a PVC that asks for that import. A retained volume was not restored with it,
 * and may since have been finished and used.
 */
import type { Blocker } from "../../../api/clone-source.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../../api/names.ts";
import { fillPath } from "../claim-to-fill.ts";
import type { ObservedDataVolume } from "../observed.ts";

/** Why an unfinished target must not be written. The remedy names the PVC's UID, so that a copy of it permits nothing. */
export function checkRetainedVolume({ dataVolume, target, volume }: ObservedDataVolume): Blocker | undefined {
  if (target === undefined || fillPath(target) !== "legacy" || !target.spec.volumeName) return undefined;
  const { name, uid, labels, creationTimestamp = "" } = target.metadata;
  const { [ANNOTATIONS.createdForDataVolume]: madeFor, [ANNOTATIONS.retry]: retry } = annotationsOf(target);
  const mayBeCopy =
    madeFor === undefined ? labels?.[LABELS.restoreName] !== undefined : madeFor !== dataVolume?.metadata.uid;
  const isOlder = (volume?.metadata.creationTimestamp ?? "") <= creationTimestamp;
  const isRetained = (volume?.spec.persistentVolumeReclaimPolicy ?? "Retain") === "Retain";
  const isOwn = target.spec.volumeName === `pvc-${uid}`;
  if (!mayBeCopy || !isOlder || !isRetained || isOwn || retry === uid) return undefined;
  return {
    reason: "ErrClaimNotFilled",
    message:
      `PVC ${name} is marked as unfinished, but its retained volume ${target.spec.volumeName} may have been finished since. ` +
      `Annotate the PVC with ${ANNOTATIONS.populatedFor}=${name} to keep the disk, or with ${ANNOTATIONS.retry}=${uid} to overwrite it`,
  };
}
