/**
 * Creates a PVC again to apply any size to a DataVolume that has not started, or a larger one if its disk did not fit. A pending
 * PVC cannot be resized, and not every class can expand a bound one.
 */
import type { ErrorCode } from "../../../../importer/contract/outcome.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isFilled, operationOf } from "../../common/claim-state.ts";
import { deleteData } from "../../common/delete-data.ts";
import { errorCodeIn } from "../../common/pod/termination-message.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { wasProvisionedFor } from "../target/static-volumes.ts";
import { dropVolume } from "../temporary-volume.ts";
import { endingOf } from "../worker/ending.ts";
import { isFilledOtherwise } from "../worker/plan-worker.ts";
import { SIZE_REMEDY, isMeasured } from "./measure.ts";
import { loweredSize, raisedSize } from "./size-edit.ts";

/** @returns whether the PVC is deleted */
export function replaceTooSmall(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const { dataVolume, volume, lookup, worker } = observed;
  const claim = claimToFill(observed) ?? observed.target;
  if (claim === undefined || dataVolume === undefined || isFilled(claim) || isFilledOtherwise(observed)) return false;
  // The disk may be finished, although the PVC does not say so yet.
  if (observed.reserved.length > 0 || (worker && endingOf(worker)?.how) === "complete") return false;
  const cause = annotationsOf(claim)[ANNOTATIONS.runningMessage] ?? "";
  const code = errorCodeIn(cause);
  const isTooSmall = code === "TARGET_TOO_SMALL";
  const advise = (remedy: string): false => {
    if (isTooSmall) draft.problem("Error", `${cause}. ${remedy}`, { condition: "Running" });
    return false;
  };
  const target = (raisedSize(observed) ?? (hasStarted(observed) ? undefined : loweredSize(observed)))?.target;
  if (target === undefined)
    return isMeasured(dataVolume) && advise(`The image may have grown since it was measured. ${SIZE_REMEDY}`);
  if (!isTooSmall && !mayRestart(observed, target, code)) return false;
  const isNew = wasProvisionedFor(target, volume) && annotationsOf(target)[ANNOTATIONS.takenOver] === undefined;
  if (target.spec.volumeName && !isNew)
    return advise("Its volume existed before, so it is not replaced: create another DataVolume on a larger one");
  const [user] = deleteData(draft, target, { madeFor: dataVolume, cause: "replaced" }, lookup);
  if (user !== undefined) return advise(`A larger PVC replaces this one once pod ${user.metadata.name} has ended`);
  if (draft.observed.target !== undefined) return false;
  dropVolume(draft, claim);
  draft.event(dataVolume, "Normal", "ClaimReplaced", "The unfinished PVC is created again with the new size");
  return true;
}

/** For the status of an upload that still has its old size. */
export function deferredSizeText(observed: ObservedDataVolume): string | undefined {
  if (operationOf(raisedSize(observed)?.target) !== "upload") return undefined;
  return `The larger size applies after the upload. If the image does not fit, delete PVC ${observed.name}: it is created again at that size, without anything uploaded so far`;
}

function mayRestart(observed: ObservedDataVolume, target: Claim, code: ErrorCode | undefined): boolean {
  const { dataVolume, grant } = observed;
  // An upload's client hears of its success before we do, so only the user can give up its volume.
  if (operationOf(target) === "upload") return !hasStarted(observed);
  if (dataVolume?.status?.conditions?.some(({ reason }) => reason === "CloneValidationFailed") === true) return true;
  // A grant does not cover another PVC.
  if (grant !== undefined) return false;
  return code === "TARGET_NO_SPACE" || !hasStarted(observed);
}

function hasStarted({ target, prime, cloneObjects }: ObservedDataVolume): boolean {
  return Boolean(target?.spec.volumeName || prime?.spec.volumeName) || cloneObjects.length > 0;
}
