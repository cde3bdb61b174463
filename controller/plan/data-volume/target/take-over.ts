/**
 * Lets a DataVolume adopt an unfinished PVC and continue to fill it, if both ask for the same disk. This is common:
 * KubeVirt allows adoption on every VM's DataVolume, and a PVC loses its owner through a restore from a backup or a
 * delete with `--cascade=orphan`.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { isSameSource, recordedSource, type Blocker } from "../../../api/clone-source.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, populatorSourceName, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { hasStagesLeft, holdsStage, isOffloaded, isPaused } from "../../common/checkpoints.ts";
import { diskState, operationOf } from "../../common/claim-state.ts";
import { importAnnotations } from "../../common/import-annotations.ts";
import { isSameDisk } from "../../common/pod/worker-request.ts";
import { claimToFill, fillPath, requestedOperation } from "../claim-to-fill.ts";
import { contentOf, requestedSource } from "../clone/source.ts";
import type { DataVolumeDraft, Problem } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { RESET_WORKER_STATE, hasTerminalError } from "../worker/retry.ts";
import { adopt } from "./adoption.ts";
import { contentTypeOf } from "./render-claim.ts";

const REFUSED = "ErrClaimNotFilled";

/** The annotations that identify a disk of vSphere or oVirt. */
const SOURCE_DISK = [
  ANNOTATIONS.importSource,
  ANNOTATIONS.importUuid,
  ANNOTATIONS.importBackingFile,
  ANNOTATIONS.importDiskId,
];

/**
 * The problem that was reported in this pass if the DataVolume cannot continue to fill an unfinished PVC that it did
 * not create. No new work may start on the PVC then.
 */
export function refusedTakeOver(foundProblem: Problem | undefined): Blocker | undefined {
  return foundProblem?.reason === REFUSED ? foundProblem : undefined;
}

export function needsTakeOver(target: Claim, dataVolume: DataVolume, lookup: Lookup): boolean {
  const madeFor = annotationsOf(target)[ANNOTATIONS.createdForDataVolume];
  return madeFor !== dataVolume.metadata.uid && diskState(target, lookup) === "unfinished";
}

export function takeOver(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  const blocker = checkRequest(draft.observed, dataVolume, target);
  if (blocker !== undefined) return draft.problem(blocker.reason, blocker.message);
  const { source, prime, worker } = draft.observed;
  if (source !== undefined && hasGeneratedSource(target)) adopt(draft, dataVolume, source);
  adopt(draft, dataVolume, target);
  // A new PVC of storage offload comes from no backup.
  const isNew = isOffloaded(target) && annotationsOf(target)[ANNOTATIONS.createdForDataVolume] === undefined;
  draft.annotate(target, {
    // A PVC from a backup has annotations about a worker that no longer exists, so reset them. Keep a terminal error:
    // the user may since have filled that PVC by hand, and a new worker would overwrite it. Keep a finished stage too.
    ...((prime ?? worker) === undefined && !hasTerminalError(target) && !isPaused(target) ? RESET_WORKER_STATE : {}),
    [ANNOTATIONS.createdForDataVolume]: dataVolume.metadata.uid,
    ...(isNew ? {} : { [ANNOTATIONS.takenOver]: "true" }),
  });
}

/**
 * True if the populator source was generated for a DataVolume. A source that a user created may serve other PVCs too.
 */
export function hasGeneratedSource(target: Claim): boolean {
  return target.spec.dataSourceRef?.name.startsWith(populatorSourceName(operationOf(target) ?? "import", "")) === true;
}

function checkRequest(observed: ObservedDataVolume, dataVolume: DataVolume, target: Claim): Blocker | undefined {
  const path = fillPath(target);
  const isFillable = path === "in-place" || (path === "populator" && !target.spec.volumeName);
  if (isFillable && asksForSameDisk(observed, dataVolume, target)) return undefined;
  const { name } = target.metadata;
  return {
    reason: REFUSED,
    message:
      `PVC ${name} is unfinished, and ${isFillable ? "has another request, whose disk is adopted if a running worker finishes it" : "cannot be filled"}. ` +
      `If it holds the whole disk, annotate it with ${ANNOTATIONS.populatedFor}=${name}. Only if it does not, delete it to start again, which destroys all data on it`,
  };
}

function asksForSameDisk(observed: ObservedDataVolume, dataVolume: DataVolume, target: Claim): boolean {
  const { source, checkpoints, finalCheckpoint, pvc, storage } = dataVolume.spec;
  const [named, found] = [(pvc ?? storage)?.dataSourceRef, target.spec.dataSourceRef];
  if (named !== undefined) return named.kind === found?.kind && named.name === found.name;
  if (found !== undefined && !hasGeneratedSource(target) && !isOffloaded(target)) return false;
  const operation = requestedOperation(dataVolume);
  const contentType = contentTypeOf(dataVolume);
  if (operation !== operationOf(target) || contentType !== contentOf(target)) return false;
  if (operation === "upload") return true;
  if (operation === "clone") {
    const [recorded, requested] = [recordedSource(target), requestedSource(dataVolume, observed)];
    return recorded === undefined || (!("reason" in requested) && isSameSource(recorded, requested));
  }
  const wanted = importAnnotations({ source, contentType, preallocation: false, checkpoints, finalCheckpoint });
  if (wanted === undefined) return false;
  // A PVC that is filled in place has inherited its DataVolume's annotations.
  const inherited = fillPath(target) === "in-place" ? annotationsOf(dataVolume) : {};
  const requested = importRequestOf(observed);
  // The PVC is at a later checkpoint than the first, which the next stage checks. Storage offload has its own Secret.
  if (holdsStage(claimToFill(observed)))
    return hasStagesLeft(wanted) && SOURCE_DISK.every((name) => requested?.[name] === wanted[name]);
  return requested === undefined || isSameDisk(requested, { ...inherited, ...wanted });
}

/**
 * The import that the target PVC asks for, as annotations; undefined if it has neither a prime nor a populator source.
 */
function importRequestOf(observed: ObservedDataVolume): StringMap | undefined {
  const claim = claimToFill(observed);
  if (claim !== undefined) return annotationsOf(claim);
  if (observed.source?.kind !== VOLUME_IMPORT_SOURCE) return undefined;
  const { source, contentType } = observed.source.spec;
  return importAnnotations({ ...observed.source.spec, source, contentType, preallocation: false });
}
