/**
 * Handles a DataVolume whose PVC exists: adopts the PVC if allowed, waits for it to bind a static PV if one is
 * expected, and cleans up once it is filled.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim, Volume } from "../../../api/kube.ts";
import { annotationsOf, filterKeys, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, INSTANCETYPE_LABELS, populatorSourceName, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { controllerOf, isControlledBy } from "../../../api/ownership.ts";
import { operationOf } from "../../common/claim-state.ts";
import { deleteData, isMadeFor } from "../../common/delete-data.ts";
import { requestedOperation } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { sizeRecord } from "../size/size-edit.ts";
import { keptBy } from "../stalled-objects.ts";
import { adopt, isAdoptable, isSiblingClaim } from "./adoption.ts";
import { populatorSourceOf } from "./import-source.ts";
import { listedVolumes, wasProvisionedFor } from "./static-volumes.ts";
import { needsTakeOver, takeOver } from "./take-over.ts";

export function planExistingTarget(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  if (isTerminating(target))
    return draft.problem(
      "ErrResourceMarkedForDeletion",
      `Resource "${target.metadata.name}" marked for deletion${keptBy(draft.observed, target)}`,
    );
  const isOwned = isControlledBy(target, dataVolume);
  if (!isOwned && !admitAdoption(draft, dataVolume, target)) return;
  if (needsTakeOver(target, dataVolume, draft.observed.lookup)) return takeOver(draft, dataVolume, target);
  if (!isOwned) return adopt(draft, dataVolume, target, sizeRecord(dataVolume));
  if (listedVolumes(target) !== undefined) return awaitVolume(draft, dataVolume, target);
  copyFinalMetadata(draft, dataVolume, target);
  syncPopulatorSource(draft, dataVolume, target);
}

/** Whether the PVC can be adopted now. Reports a problem if adoption is not allowed. */
function admitAdoption(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): boolean {
  const { cluster } = draft.observed;
  const other = controllerOf(target);
  const isAllowed = isAdoptable(target, dataVolume, cluster);
  if (isAllowed && (other === undefined || isSiblingClaim(target, dataVolume, cluster))) return other === undefined;
  const manager = isAllowed ? `managed by ${other?.kind} ${other?.name}` : "not managed by DataVolume";
  const message = `Resource "${target.metadata.name}" already exists and is ${manager}`;
  draft.problem("ErrResourceExists", `${message}. ${adoptionRemedy(dataVolume, target)}`);
  return false;
}

function adoptionRemedy({ metadata: { name, uid } }: DataVolume, target: Claim): string {
  const other = controllerOf(target);
  if (other !== undefined) return `It cannot be adopted while ${other.kind} ${other.name} controls it`;
  // If the PVC was created for this DataVolume, its owner reference has been removed. Users do that to keep a disk when
  // its VM is deleted, so allowClaimAdoption does not restore the reference. Give other advice in that case.
  return annotationsOf(target)[ANNOTATIONS.createdForDataVolume] === uid
    ? `To keep the disk detached, change nothing. To have it deleted with the DataVolume again, put its owner reference back, or annotate it with ${ANNOTATIONS.populatedFor}=${name} if it holds the whole disk`
    : `To adopt it with its content, annotate the DataVolume with ${ANNOTATIONS.allowClaimAdoption}=true`;
}

/**
 * Handles a PVC that was created to bind one of a list of static PVs. It is finished once it is bound to one of them,
 * and is never written.
 */
function awaitVolume(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  const { volumeName } = target.spec;
  if (target.status?.phase !== "Bound" || volumeName === undefined) return;
  if (listedVolumes(target)?.includes(volumeName) === true) {
    draft.annotate(target, {
      [ANNOTATIONS.volumeList]: undefined,
      [ANNOTATIONS.populatedFor]: dataVolume.metadata.name,
    });
    markPrePopulated(draft, dataVolume, target);
  } else if (isEmpty(target, dataVolume, draft.observed.volume)) {
    // The PVC was bound to a new, empty volume instead of a listed static PV. Delete it, so that the next PVC can try
    // again.
    const [user] = deleteData(draft, target, { madeFor: dataVolume, cause: "retired" }, draft.observed.lookup);
    if (user === undefined) return;
    const cause = `PVC ${target.metadata.name} is bound to the new volume ${volumeName} instead of an expected one`;
    draft.problem("UnexpectedVolume", `${cause}, and is kept for ${user.kind} ${user.metadata.name}`);
  } else {
    const message = `PVC ${target.metadata.name} is bound to volume ${volumeName}, which is not an expected volume`;
    draft.problem("UnexpectedVolume", message);
  }
}

/**
 * True if a new PV was provisioned for the PVC, and nothing has filled it. The caller deletes such a PVC, so this also
 * checks that it was created for this DataVolume and has no data source.
 */
function isEmpty(target: Claim, dataVolume: DataVolume, volume: Volume | undefined): boolean {
  const { dataSource, dataSourceRef } = target.spec;
  const hasSource = operationOf(target) !== undefined || (dataSourceRef ?? dataSource) !== undefined;
  const hasSucceeded = dataVolume.status?.phase === "Succeeded";
  return !hasSource && !hasSucceeded && isMadeFor(target, dataVolume) && wasProvisionedFor(target, volume);
}

/** Copies metadata between the DataVolume and its PVC once the PVC is filled. */
function copyFinalMetadata(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  if (annotationsOf(target)[ANNOTATIONS.populatedFor] === dataVolume.metadata.name)
    markPrePopulated(draft, dataVolume, target);
  const populatedFor = annotationsOf(dataVolume)[ANNOTATIONS.populatedFor];
  const hasSucceeded = dataVolume.status?.phase === "Succeeded";
  if (hasSucceeded && populatedFor !== undefined) {
    draft.annotate(target, {
      [ANNOTATIONS.populatedFor]: annotationsOf(target)[ANNOTATIONS.populatedFor] ?? populatedFor,
    });
  }
  const labels = dataVolume.metadata.labels ?? {};
  if (
    dataVolume.spec.source?.registry === undefined ||
    INSTANCETYPE_LABELS.some((name) => labels[name] !== undefined)
  ) {
    return;
  }
  if (annotationsOf(target)[ANNOTATIONS.podPhase] !== "Succeeded") return;
  const found = filterKeys(target.metadata.labels, (name) => INSTANCETYPE_LABELS.includes(name));
  draft.label(dataVolume, found);
}

/**
 * Marks the DataVolume as pre-populated, so that if it is restored without its PVC, it does not create and fill a new
 * one.
 */
function markPrePopulated(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  if (target.status?.phase === "Bound") {
    draft.annotate(dataVolume, { [ANNOTATIONS.prePopulated]: target.metadata.name });
  }
}

/**
 * Creates or updates the VolumeImportSource or VolumeUploadSource that the PVC's dataSourceRef names, and deletes it
 * once the DataVolume has succeeded.
 */
function syncPopulatorSource(draft: DataVolumeDraft, dataVolume: DataVolume, target: Claim): void {
  const { source: found, cluster } = draft.observed;
  const isDone =
    annotationsOf(target)[ANNOTATIONS.podPhase] === "Succeeded" && dataVolume.status?.phase === "Succeeded";
  if (isDone || isAdoptable(target, dataVolume, cluster)) {
    const isOurs = found !== undefined && isControlledBy(found, dataVolume);
    if (isOurs && !isTerminating(found)) draft.delete(found);
    return;
  }
  const wanted = populatorSourceOf(dataVolume, cluster);
  // Use the name that the PVC refers to: an adopted PVC still names the populator source of its first DataVolume.
  const name = target.spec.dataSourceRef?.name;
  if (wanted === undefined || !name?.startsWith(populatorSourceName(requestedOperation(dataVolume), ""))) return;
  if (found === undefined) {
    draft.create({ ...wanted, metadata: { ...wanted.metadata, name } }, "source");
  } else if (found.metadata.name === wanted.metadata.name && wanted.kind === VOLUME_IMPORT_SOURCE) {
    // Only the checkpoint fields of a VolumeImportSource are mutable.
    const { checkpoints, finalCheckpoint } = wanted.spec;
    draft.patch(found, { spec: defined({ checkpoints, finalCheckpoint }) });
  }
}
