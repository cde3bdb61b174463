/**
 * Moves a multi-stage import to its next checkpoint, and decides whether a delta may be applied to the PVC's disk.
 */
import { followsStage } from "../../../../importer/contract/stage.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS, VOLUME_IMPORT_SOURCE } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { hasEnded } from "../../../api/pods.ts";
import { truncate } from "../../../api/truncate.ts";
import {
  finishedStageAnnotations,
  hasStagesLeft,
  holdsStage,
  isCopied,
  isPaused,
  lastStageOf,
  stageAnnotations,
  type Stages,
} from "../../common/checkpoints.ts";
import { isFilledOtherwise } from "../../common/claim-state.ts";
import { readRequest } from "../../common/pod/worker-request.ts";
import { clearWarning, warnOnce } from "../claim-events.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { invalidCheckpoints } from "../target/unsupported.ts";
import { endingOf, hasScratch } from "./ending.ts";
import { checkExport } from "./nbd-export.ts";
import { RESET_WORKER_STATE } from "./retry.ts";
import { isWorkerOf, removeWorker } from "./worker-removal.ts";

const REFUSED = "CheckpointNotValid";

/** The most bytes of a checkpoint that a message quotes. */
const MAX_QUOTED = 100;

/**
 * Requests the stage that follows the last finished one, once it is listed. An unfinished stage is replaced if its
 * entry has been corrected.
 * @returns whether the pass has to wait, because the worker's name may change
 */
export function planNextStage(draft: DataVolumeDraft): boolean {
  const { observed } = draft;
  const [claim, stages] = [claimToFill(observed), listedStages(observed)];
  if (claim?.metadata.uid === undefined || stages === undefined || !hasStagesLeft(annotationsOf(claim))) return false;
  if ([claim, observed.target, observed.dataVolume].some(isTerminating) || isFilledOtherwise(observed)) return false;
  const { current, final } = readRequest(claim).checkpoint;
  if (isPaused(claim)) {
    // Storage offload marks its stage as finished before it has copied it.
    if (claim.status?.phase !== "Bound") return false;
    // CDI needs one more write to end an import.
    if (final === "true" && isCopied(claim, current)) {
      draft.annotate(claim, finishedStageAnnotations(claim));
      return false;
    }
  }
  const index = nextIndex(stages, claim);
  const blocker = checkList(stages, index) ?? (isPaused(claim) ? checkExport(observed, claim) : undefined);
  if (blocker !== undefined) warnOnce(draft, observed.target ?? claim, blocker.reason, blocker.message);
  if (blocker !== undefined || !isDue(stages, index, claim)) return false;
  const worker = observed.worker && isWorkerOf(observed.worker, claim) ? observed.worker : undefined;
  if (worker !== undefined && !releasesVolume(draft, worker)) return true;
  clearWarning(draft, observed.target ?? claim);
  draft.annotate(claim, {
    ...RESET_WORKER_STATE,
    ...stageAnnotations(stages, index),
    [ANNOTATIONS.podPhase]: "Unknown",
  });
  return true;
}

/** Why the PVC's current stage must not be applied to its disk; undefined for a whole copy, which needs no base. */
export function checkBase(claim: Claim): Blocker | undefined {
  const { current, previous } = readRequest(claim).checkpoint;
  const last = lastStageOf(claim);
  if (previous === "" || (last !== undefined && followsStage(previous, last))) return undefined;
  // CDI's importer and storage offload do not say what they have copied, so the next delta has to be trusted.
  if (annotationsOf(claim)[ANNOTATIONS.lastStage] === undefined && holdsStage(claim)) return undefined;
  const delta = `Checkpoint ${quoted(current)} has the changes since ${quoted(previous)}`;
  const base =
    last === undefined
      ? "no earlier stage is known to have finished on this very PVC"
      : `the volume holds ${quoted(last.checkpoint)}${last.changeId ? ` with the change ID ${quoted(last.changeId)}` : ""}`;
  const remedy = "Correct its field previous, or make that empty to copy the whole disk";
  return { reason: REFUSED, message: `${delta}, but ${base}. ${remedy}` };
}

/** The DataVolume's stages, or those of the VolumeImportSource if that alone says what to import. */
function listedStages({ dataVolume, target, source }: ObservedDataVolume): Stages | undefined {
  if (dataVolume?.spec.source !== undefined && target !== undefined && isControlledBy(target, dataVolume))
    return dataVolume.spec;
  return source?.kind === VOLUME_IMPORT_SOURCE ? source.spec : undefined;
}

/**
 * The index after the last finished stage. If that stage was removed from the list, only an entry that follows it
 * counts, so that an old manifest does not bring an old snapshot back.
 * @returns -1 if there is no such entry
 */
function nextIndex({ checkpoints = [] }: Stages, claim: Claim): number {
  const finished = checkpoints.findLastIndex(({ current }) => isCopied(claim, current));
  if (finished !== -1 || !holdsStage(claim)) return finished + 1;
  const last = lastStageOf(claim);
  // CDI has yet to mark a stage that has just succeeded. It is safe to repeat.
  if (last === undefined)
    return checkpoints.findIndex(({ current }) => current === readRequest(claim).checkpoint.current);
  return checkpoints.findIndex(({ previous }) => followsStage(previous, last));
}

function checkList(stages: Stages, index: number): Blocker | undefined {
  const missing = "The list of checkpoints lacks the last finished stage, and a delta that follows it. Put it back";
  const message = invalidCheckpoints(stages) ?? (index === -1 ? missing : undefined);
  return message === undefined ? undefined : { reason: REFUSED, message };
}

/**
 * Whether to request the listed stage now. As in CDI, setting `finalCheckpoint` alone changes nothing: a client may do
 * so before it appends the final checkpoint, and a VM would then start from an old disk.
 */
function isDue(stages: Stages, index: number, claim: Claim): boolean {
  const next = stages.checkpoints?.[index];
  if (next === undefined || isPaused(claim)) return next !== undefined;
  const { source, checkpoint } = readRequest(claim);
  if (next.current === checkpoint.current && next.previous === checkpoint.previous)
    return checkpoint.final === "true" && stageAnnotations(stages, index)[ANNOTATIONS.checkpointFinal] !== "true";
  // An unfinished stage may have written to the disk, so its replacement has to cover those ranges. vSphere lists all
  // that was written since a change ID, but another snapshot of oVirt has only its own clusters.
  const coversWrites = next.previous === "" || (source === "vddk" && checkpoint.previous !== "");
  return coversWrites || checkBase(claim) !== undefined;
}

/** Whether the last worker is out of the way. Otherwise it is deleted, unless it is about to end. */
function releasesVolume(draft: DataVolumeDraft, worker: Pod): boolean {
  const isEnding = endingOf(worker)?.how === "complete" && worker.spec.containers.length === 1;
  // A retained pod would keep the scratch PVC, whose name the next worker needs. A sidecar would keep the pod running.
  const mayStay = !hasScratch(worker) && (hasEnded(worker) || isEnding);
  if (!mayStay) removeWorker(draft, worker);
  return mayStay && hasEnded(worker);
}

function quoted(checkpoint: string): string {
  return JSON.stringify(truncate(checkpoint, MAX_QUOTED));
}
