/**
 * Which operation a PVC requests (import, upload or clone), and whether it holds its disk yet.
 *
 * `diskState` is the usual answer. The other predicates guard deletions and overwrites, and differ from it on purpose:
 *
 * | Predicate              | Differs in that it                                                                |
 * | ---------------------- | --------------------------------------------------------------------------------- |
 * | `isFilled`, `isCloned` | reads one annotation, which a target has before the handover                      |
 * | `annotatedState`       | ignores the statuses, as a backup does                                            |
 * | `hasFinishedCondition` | reads only the PVC's status                                                       |
 * | `isPopulated`          | accepts a PVC that others filled, but waits for its DataVolume: it may be cloned  |
 * | `hasFinishedTarget`    | accepts a PVC that others filled, once it is bound: a clone has no more to do     |
 * | `isFilledOtherwise`    | also accepts an empty PVC that is not ours to fill: no worker may start           |
 */
import type { DataVolume } from "../../api/cdi.ts";
import { recordedSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, GROUP, operationOfKind, type Operation } from "../../api/names.ts";
import { controllerOf, isControlledBy } from "../../api/ownership.ts";
import { hasStagesLeft, isOffloaded } from "./checkpoints.ts";
import { findCondition } from "./condition-times.ts";

/** The operation that a target PVC asks for; undefined if decant is not meant to fill this PVC. */
export function operationOf(target: Claim | undefined): Operation | undefined {
  const reference = target?.spec.dataSourceRef;
  if (reference !== undefined && !isOffloaded(target)) {
    const isOurs = reference.apiGroup === GROUP && reference.namespace === undefined && reference.name !== "";
    return isOurs ? operationOfKind(reference.kind) : undefined;
  }
  const has = (...names: string[]): boolean => names.some((name) => annotationsOf(target)[name] !== undefined);
  if (has(ANNOTATIONS.externalPopulation)) return undefined;
  if (has(ANNOTATIONS.importSource, ANNOTATIONS.importEndpoint)) return "import";
  if (has(ANNOTATIONS.cloneRequest) || (target !== undefined && recordedSource(target) !== undefined)) return "clone";
  return has(ANNOTATIONS.uploadTarget) ? "upload" : undefined;
}

/** True once the PVC's worker has succeeded, in the final stage if there are several. */
export function isFilled(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  return annotations[ANNOTATIONS.podPhase] === "Succeeded" && !hasStagesLeft(annotations);
}

/** True for a finished clone. On some clones that CDI finished, these annotations are the only evidence. */
export function isCloned(target: Claim | undefined): boolean {
  const annotations = annotationsOf(target);
  return annotations[ANNOTATIONS.clonePhase] === "Succeeded" || annotations[ANNOTATIONS.cloneOf] === "true";
}

/** `unknown` means that decant was never asked to fill the PVC, so it cannot tell what the PVC holds. */
export type DiskState = "finished" | "unfinished" | "unknown";

/** The type of the PVC condition that records a finished disk. */
export const FINISHED_CONDITION = "decant.dev/Populated";

/**
 * Whether a PVC holds a finished disk. If the status of the PVC or its DataVolume says so, annotations cannot overrule
 * that, because backup tools and users remove annotations and put old ones back.
 */
export function diskState(claim: Claim, lookup: Lookup): DiskState {
  if (hasFinishedCondition(claim) || hasOwnerSucceeded(claim, lookup)) return "finished";
  return annotatedState(claim);
}

/** The state according to the annotations alone, which are all that a backup keeps. */
export function annotatedState(claim: Claim): DiskState {
  const has = (name: string): boolean => annotationsOf(claim)[name] !== undefined;
  if (has(ANNOTATIONS.populatedFor) || isCloned(claim) || (isFilled(claim) && !awaitsHandover(claim)))
    return "finished";
  // A copy of one of our PVCs may no longer request an import, upload or clone, for example because it was created from
  // a snapshot. It may still hold a partly written disk, so it counts as unfinished.
  const { importSource, uploadTarget, cloneRequest, cloneSource, createdForDataVolume } = ANNOTATIONS;
  const wasOurs = has(createdForDataVolume) && [importSource, uploadTarget, cloneRequest, cloneSource].some(has);
  return operationOf(claim) !== undefined || wasOurs ? "unfinished" : "unknown";
}

/**
 * True for a target that has not received its prime's volume yet. Its annotations are copied from the prime, so they
 * may report success while deleting the prime would still lose the disk. An import or upload that was restored from a
 * backup does not count: the prime that its annotation names no longer exists.
 */
function awaitsHandover(claim: Claim): boolean {
  const { [ANNOTATIONS.prime]: prime, [ANNOTATIONS.createdForDataVolume]: madeFor } = annotationsOf(claim);
  const isOriginal = madeFor === undefined || madeFor === controllerOf(claim)?.uid;
  // A clone counts even if it was restored from a backup. Had its handover finished before the backup, the PVC would be
  // annotated as cloned.
  return (
    prime !== undefined &&
    (isOriginal || operationOf(claim) === "clone") &&
    !claim.spec.volumeName &&
    claim.status?.phase !== "Bound"
  );
}

export function hasFinishedCondition({ status }: Claim): boolean {
  return status?.conditions?.some(({ type }) => type === FINISHED_CONDITION) === true;
}

function hasOwnerSucceeded(claim: Claim, lookup: Lookup): boolean {
  const { status, metadata } = ownerOf(claim, lookup) ?? {};
  if (status?.phase !== "Succeeded" || claim.status?.phase !== "Bound") return false;
  if (annotationsOf(claim)[ANNOTATIONS.createdForDataVolume] !== metadata?.uid) return true;
  // A DataVolume recreates a deleted PVC. A success that is older than this PVC belongs to the earlier PVC.
  const readySince = Date.parse(findCondition(status.conditions, "Ready")?.lastTransitionTime ?? "");
  return !(readySince < Date.parse(claim.metadata.creationTimestamp ?? ""));
}

/**
 * Whether a PVC is ready to be cloned. If it has a DataVolume, that must have succeeded too, because the DataVolume's
 * phase also checks that the PVC is bound to the volume that was filled.
 */
export function isPopulated(claim: Claim, lookup: Lookup): boolean {
  const owner = ownerOf(claim, lookup);
  return diskState(claim, lookup) !== "unfinished" && (owner === undefined || owner.status?.phase === "Succeeded");
}

interface Observed {
  readonly dataVolume?: DataVolume | undefined;
  readonly target: Claim | undefined;
  readonly lookup: Lookup;
}

export function hasFinishedTarget({ target, lookup }: Observed): boolean {
  return target?.status?.phase === "Bound" && diskState(target, lookup) !== "unfinished";
}

/**
 * True if no worker may fill the target: it already has its disk, is to be bound to a static PV that has the disk, or
 * was created for another DataVolume than its current owner.
 */
export function isFilledOtherwise({ dataVolume, target, lookup }: Observed): boolean {
  if (target === undefined) return false;
  const annotations = annotationsOf(target);
  if (diskState(target, lookup) === "finished" || annotations[ANNOTATIONS.volumeList] !== undefined) return true;
  if (dataVolume === undefined || !isControlledBy(target, dataVolume)) return false;
  return annotations[ANNOTATIONS.createdForDataVolume] !== dataVolume.metadata.uid;
}

/** The DataVolume that controls the PVC; one that only shares its name does not count. */
export function ownerOf(claim: Claim, lookup: Lookup): DataVolume | undefined {
  const dataVolume = lookup.get("DataVolume", claim.metadata.namespace, claim.metadata.name);
  return dataVolume !== undefined && isControlledBy(claim, dataVolume) ? dataVolume : undefined;
}

/** Why a PVC without a DataVolume is not being filled, according to its annotations. */
export function claimProblem(claim: Claim | undefined): string | undefined {
  const annotations = annotationsOf(claim);
  const hasEnded = (annotations[ANNOTATIONS.terminal] ?? annotations[ANNOTATIONS.importFatalError]) !== undefined;
  return hasEnded ? annotations[ANNOTATIONS.runningMessage] : annotations[ANNOTATIONS.warned];
}
