/**
 * Applies an edited size by deleting and recreating an unfinished PVC: any size if filling has not started, or a larger
 * size if the disk did not fit. A pending PVC cannot be resized, and not every class can expand a bound PVC.
 */
import type { ErrorCode } from "../../../../importer/contract/outcome.ts";
import type { Claim, KubeObject } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { holdsStage } from "../../common/checkpoints.ts";
import { isFilled, isFilledOtherwise, operationOf } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { errorCodeIn } from "../../common/pod/termination-message.ts";
import { claimToFill, fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { wantsPrime } from "../prime/prime.ts";
import { mayHoldRetainedDisk } from "../target/retained-volume.ts";
import { wasProvisionedFor } from "../target/static-volumes.ts";
import { dropVolume, protectVolume } from "../temporary-volume.ts";
import { endingOf } from "../worker/ending.ts";
import { SIZE_REMEDY, isMeasured } from "./measure.ts";
import { loweredSize, raisedSize, sizesOf } from "./size-edit.ts";

/** @returns whether the PVC is deleted */
export function replaceTooSmall(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const { dataVolume, volume, lookup, worker } = observed;
  const claim = claimToFill(observed) ?? observed.target;
  if (claim === undefined || dataVolume === undefined || isFilled(claim) || isFilledOtherwise(observed)) return false;
  // A PV is reserved for the handover, or the worker has succeeded: the disk may be finished although the PVC does not
  // say so yet.
  if (observed.reserved.length > 0 || (worker && endingOf(worker)?.how) === "complete") return false;
  const cause = annotationsOf(claim)[ANNOTATIONS.runningMessage] ?? "";
  const code = errorCodeIn(cause);
  const isTooSmall = code === "TARGET_TOO_SMALL";
  const advise = (remedy: string): false => {
    if (isTooSmall) draft.problem("Error", `${cause}. ${remedy}`, { condition: "Running" });
    return false;
  };
  if (holdsStage(claim)) return false;
  const edit = raisedSize(observed) ?? (hasStarted(observed) ? undefined : loweredSize(observed));
  const target = (edit ?? (isTooSmall ? removedSize(observed) : undefined))?.target;
  if (target === undefined) return isMeasured(dataVolume) && advise(SIZE_REMEDY);
  if (!isTooSmall && !mayRestart(observed, target, code)) return false;
  const isNew = wasProvisionedFor(target, volume) && annotationsOf(target)[ANNOTATIONS.takenOver] === undefined;
  if (target.spec.volumeName && !isNew)
    return advise("Its volume existed before, so it is not replaced: create another DataVolume on a larger one");
  if (!protectVolume(draft, target)) return false;
  const [user] = deleteData(draft, target, { madeFor: dataVolume, cause: "replaced" }, lookup);
  if (user !== undefined) return advise(`A larger PVC replaces this one once pod ${user.metadata.name} has ended`);
  if (draft.observed.target !== undefined) return false;
  dropVolume(draft, claim);
  draft.event(dataVolume, "Normal", "ClaimReplaced", "The unfinished PVC is created again with the new size");
  return true;
}

/**
 * The status message that tells the user how to apply a new size to an unfinished DataVolume, where decant does not do
 * so by itself.
 */
export function deferredSizeText(observed: ObservedDataVolume, isRunning: boolean): string | undefined {
  if (!isStillToFill(observed)) return undefined;
  const { name, target } = observed;
  const isRaised = raisedSize(observed) !== undefined;
  if (operationOf(target) === "upload" && (isRunning || isRaised)) {
    const lost = "it is created again at that size, without anything uploaded so far";
    // The controller cannot tell whether an uploaded image was too large: the worker tells only the client, and waits
    // for another upload. So both messages say "if".
    return isRaised
      ? `The larger size applies after the upload. If the image does not fit, delete PVC ${name}: ${lost}`
      : `If the uploaded image does not fit, raise the size and delete PVC ${name}: ${lost}`;
  }
  if (isRunning || !(isRaised || loweredSize(observed) !== undefined)) return undefined;
  const risk =
    operationOf(target) === "clone"
      ? ". If the source is gone or being deleted, that destroys the last copy of its disk"
      : "";
  return `PVC ${name} still has the earlier size. If that size is the obstacle, delete the PVC: it is created again at the new size, and filled from the source again${risk}`;
}

/**
 * Whether decant has yet to write the target's disk, so that deleting the PVC loses nothing. The DataVolume's phase does
 * not tell: a restored disk that waits for its VM has not succeeded either.
 */
function isStillToFill(observed: ObservedDataVolume): boolean {
  const { target } = observed;
  if (target === undefined || isFilled(claimToFill(observed) ?? target) || isFilledOtherwise(observed)) return false;
  if (holdsStage(claimToFill(observed))) return false;
  if (fillPath(target) === "populator") return wantsPrime(target, observed);
  return fillPath(target) === "in-place" && !mayHoldRetainedDisk(target, observed);
}

/**
 * Returns the old and new sizes if the user has removed the DataVolume's size since the PVC was created. A new PVC
 * would then get its size by measuring the image.
 */
function removedSize(observed: ObservedDataVolume): ReturnType<typeof sizesOf> {
  const sizes = sizesOf(observed);
  return sizes !== undefined && sizes.applied > 0 && isMeasured(sizes.dataVolume) ? sizes : undefined;
}

function mayRestart(observed: ObservedDataVolume, target: Claim, code: ErrorCode | undefined): boolean {
  const { dataVolume, grant } = observed;
  // An upload may have succeeded before the controller learns of it, so only the user may delete a started upload.
  if (operationOf(target) === "upload") return !hasStarted(observed);
  if (dataVolume?.status?.conditions?.some(({ reason }) => reason === "CloneValidationFailed") === true) return true;
  // A clone grant is valid for one PVC only, so a recreated PVC would have no permission to clone.
  if (grant !== undefined) return false;
  return code === "TARGET_NO_SPACE" || !hasStarted(observed);
}

/**
 * Whether a volume or temporary object may already hold data. A clone's snapshot, or a PVC that the storage is filling,
 * counts because it may outlast the source. Pods and an empty, unbound prime do not count.
 */
function hasStarted({ target, prime, cloneObjects }: ObservedDataVolume): boolean {
  const isEmptyPrime = (object: KubeObject): boolean =>
    object.metadata.uid === prime?.metadata.uid && prime?.spec.dataSourceRef === undefined;
  const mayHoldData = cloneObjects.some((object) => object.kind !== "Pod" && !isEmptyPrime(object));
  return Boolean(target?.spec.volumeName || prime?.spec.volumeName) || mayHoldData;
}
