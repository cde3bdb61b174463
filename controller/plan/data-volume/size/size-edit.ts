/**
 * Detects that a DataVolume's size was edited. Comparing it with the PVC's size is not enough: the PVC may have been
 * adopted, or created with another overhead. So an annotation on the PVC records the size that the DataVolume asked
 * for. The annotation is omitted if that equals the PVC's own request.
 *
 * The CRD accepts every edit of a size, because GitOps tools delete and recreate an object whose update is rejected.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import type { Claim, ClaimSpec, StringMap } from "../../../api/kube.ts";
import { annotationsOf, isMarked, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { isMadeFor } from "../../common/delete-data.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { requestedBytes, withOverhead } from "../target/claim-size.ts";

interface SizeEdit {
  readonly dataVolume: DataVolume;
  readonly target: Claim;
  /** The DataVolume's request before the edit, in bytes. */
  readonly applied: number;
  /** The request that the PVC needs now, in bytes. */
  readonly wanted: number;
}

export function raisedSize(observed: ObservedDataVolume): SizeEdit | undefined {
  const edit = sizesOf(observed);
  if (edit === undefined || sizeRequest(edit.dataVolume) <= edit.applied) return undefined;
  return edit.wanted > requestedBytes(edit.target.spec) ? edit : undefined;
}

/** Returns the edit if the user has lowered the DataVolume's size. Removing the size counts as lowering it to 0. */
export function loweredSize(observed: ObservedDataVolume): SizeEdit | undefined {
  const edit = sizesOf(observed);
  // At generation 1 the spec was never edited, so a larger PVC is the work of a user or an admission webhook.
  if (edit === undefined || edit.dataVolume.metadata.generation === 1) return undefined;
  const request = sizeRequest(edit.dataVolume);
  // A PVC that CDI created does not record its DataVolume's size, so `applied` is the PVC's own request. Filesystem
  // overhead or a clone's source may have raised that request, which would look like a lowered size. So for such a PVC,
  // report an edit only if the DataVolume has a size and no overhead applies.
  const isComparable = recordedSize(edit.target) !== undefined || (request > 0 && edit.wanted === request);
  return isComparable && request < edit.applied ? edit : undefined;
}

export function sizesOf({ dataVolume, target, cluster }: ObservedDataVolume): SizeEdit | undefined {
  if (dataVolume === undefined || !isResizable(target, dataVolume)) return undefined;
  const applied = sizedFor(target, dataVolume);
  const wanted = claimRequest({ dataVolume, target }, sizeRequest(dataVolume), cluster);
  return applied === undefined ? undefined : { dataVolume, target, applied, wanted };
}

/** Whether the PVC's request is still the one that decant set. False if somebody else has enlarged the PVC. */
export function hasOurRequest(edit: SizeEdit, cluster: ClusterFacts): boolean {
  const recorded = recordedSize(edit.target);
  return recorded !== undefined && claimRequest(edit, recorded, cluster) === requestedBytes(edit.target.spec);
}

function claimRequest(
  { dataVolume, target }: Pick<SizeEdit, "dataVolume" | "target">,
  size: number,
  cluster: ClusterFacts,
): number {
  const needed = dataVolume.spec.pvc === undefined ? withOverhead(cluster, target.spec, size) : size;
  return Math.min(needed, Number.MAX_SAFE_INTEGER);
}

/** Records the DataVolume's current size on the PVC as applied. Call it only if no edit is left to apply. */
export function recordSize(draft: DataVolumeDraft): void {
  const { dataVolume, target } = draft.observed;
  if (dataVolume === undefined || !isResizable(target, dataVolume)) return;
  if (sizedFor(target, dataVolume) !== sizeRequest(dataVolume)) draft.annotate(target, sizeRecord(dataVolume));
}

/**
 * The annotation that records the DataVolume's size on its PVC; empty if a new PVC requests exactly that size.
 * @param spec the PVC's spec, if the PVC is being created
 */
export function sizeRecord(dataVolume: DataVolume, spec?: ClaimSpec): StringMap {
  const request = sizeRequest(dataVolume);
  // Once the DataVolume has been edited, always record its size. Without the record, a PVC whose request a webhook has
  // rounded up would look as if the DataVolume's size had been lowered.
  const isEdited = (dataVolume.metadata.generation ?? 1) > 1;
  return spec !== undefined && requestedBytes(spec) === request && !isEdited
    ? {}
    : { [ANNOTATIONS.sizedFor]: String(request) };
}

/** The DataVolume's requested size in bytes; 0 if it has none. */
function sizeRequest({ spec }: DataVolume): number {
  return Math.min(requestedBytes(spec.pvc ?? spec.storage ?? {}), Number.MAX_SAFE_INTEGER);
}

function sizedFor(target: Claim, dataVolume: DataVolume): number | undefined {
  const isOriginal = isMadeFor(target, dataVolume) && annotationsOf(target)[ANNOTATIONS.takenOver] === undefined;
  return recordedSize(target) ?? (isOriginal ? requestedBytes(target.spec) : undefined);
}

/** The DataVolume's size as recorded on the PVC, in bytes; 0 if the DataVolume had no size. */
export function recordedSize(claim: Claim): number | undefined {
  const recorded = annotationsOf(claim)[ANNOTATIONS.sizedFor] ?? "";
  return /^\d{1,16}$/.test(recorded) ? Number(recorded) : undefined;
}

function isResizable(target: Claim | undefined, dataVolume: DataVolume): target is Claim {
  if (target?.metadata.uid === undefined || isTerminating(target) || isTerminating(dataVolume)) return false;
  // A tenant can give a prime to a DataVolume of the same name, so that the controller would enlarge it.
  return isControlledBy(target, dataVolume) && !isMarked(target);
}
