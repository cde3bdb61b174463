/**
 * The worker step: keeps at most one pod that writes the PVC to fill. That PVC's annotations hold both what to import
 * and the result. Only the placement and a few editable settings, such as the format, come from the DataVolume.
 */
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isFilledOtherwise } from "../../common/claim-state.ts";
import { stopped } from "../../common/pod/running-state.ts";
import { isStrandedReceiver } from "../cdi-pods.ts";
import { warnOnce } from "../claim-events.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { checkRetainedVolume } from "../target/retained-volume.ts";
import { refusedTakeOver } from "../target/take-over.ts";
import { currentRequest, isForCurrentRequest, recordOverrides } from "./current-request.ts";
import { endingOf } from "./ending.ts";
import { currentExport, exportHash, exportOfPod, hasOldAddress } from "./nbd-export.ts";
import { planScratch, waitForScratchName } from "./plan-scratch.ts";
import { isCorrected } from "./pod-lifecycle.ts";
import { refreshProxyCopy } from "./proxy-config-map.ts";
import { reportWorker } from "./report-worker.ts";
import { RESET_WORKER_STATE, hasTerminalError, isRetryDue } from "./retry.ts";
import { recordState } from "./record-state.ts";
import { startWorker } from "./start-worker.ts";
import { hasOutdatedPlacement } from "./worker-placement.ts";
import { GC_WAIT_MS, isWorkerOf, removeEndedWorker, removeWithClaim, removeWorker } from "./worker-removal.ts";

/** Creates the worker pod for a PVC that needs one, or reports why it cannot start. */
export type StartWorker = (draft: DataVolumeDraft, claim: Claim) => void;

export function planWorker(
  draft: DataVolumeDraft,
  startPod: StartWorker = startWorker,
  provideScratch: typeof planScratch = planScratch,
): void {
  const { target, worker, orphans } = draft.observed;
  for (const orphan of orphans) removeWorker(draft, orphan);
  const claim = claimToFill(draft.observed);
  if (claim === undefined || isTerminating(claim) || isTerminating(target)) {
    if (worker !== undefined) removeWithClaim(draft, worker);
    return;
  }
  // The PVC is created in this pass; continue in the next.
  if (claim.metadata.uid === undefined) return;
  if (worker !== undefined && !isWorkerOf(worker, claim)) return reportForeignPod(draft, claim, worker);
  const { [ANNOTATIONS.podPhase]: phase, [ANNOTATIONS.populatedFor]: populatedFor } = annotationsOf(claim);
  if (phase === "Succeeded" || populatedFor !== undefined) {
    // The PVC is finished. Delete a worker that is still running at once, since it would overwrite the disk.
    if (worker !== undefined) (endingOf(worker) === undefined ? removeWorker : removeEndedWorker)(draft, worker);
    return;
  }
  const isUnfinished = !isFilledOtherwise(draft.observed);
  if (isUnfinished) recordOverrides(draft, claim);
  if (hasTerminalError(claim)) return planAfterFailure(draft, claim, startPod);
  if (worker === undefined) return start(draft, claim, startPod);
  if (isUnfinished && isOutdated(draft.observed, claim, worker)) return removeWorker(draft, worker);
  refreshProxyCopy(draft, claim);
  const isOver = endingOf(worker)?.how === "complete" || isTerminating(worker);
  if (isOver || provideScratch(draft, claim, worker)) reportWorker(draft, claim, worker);
}

/**
 * Whether the worker must be replaced: either the disk to import or its address has changed, in which case the worker's
 * result is dropped, or it is a stranded pod of CDI, or it is failing and a setting has been corrected.
 */
function isOutdated(observed: ObservedDataVolume, claim: Claim, worker: Pod): boolean {
  if (!isForCurrentRequest(worker, observed, claim) || isStrandedReceiver(worker, claim, observed)) return true;
  if (hasOldAddress(worker, observed, claim)) return true;
  if (endingOf(worker) !== undefined) return false;
  return isCorrected(observed, worker, () => ({
    overrides: currentRequest(observed, claim),
    isRetried:
      isRetryDue(observed, claim) || exportHash(exportOfPod(worker)) !== exportHash(currentExport(observed, claim)),
    hasOtherPlacement: hasOutdatedPlacement(observed, claim, worker),
  }));
}

function planAfterFailure(draft: DataVolumeDraft, claim: Claim, startPod: StartWorker): void {
  const { worker } = draft.observed;
  if (!isRetryDue(draft.observed, claim)) {
    if (worker !== undefined) removeEndedWorker(draft, worker);
    return;
  }
  if (worker !== undefined) return removeWorker(draft, worker);
  draft.annotate(claim, RESET_WORKER_STATE);
  start(draft, claimToFill(draft.observed) ?? claim, startPod);
}

function start(draft: DataVolumeDraft, claim: Claim, startPod: StartWorker): void {
  if (
    isTerminating(draft.observed.dataVolume) ||
    isFilledOtherwise(draft.observed) ||
    refusedTakeOver(draft.foundProblem) !== undefined
  )
    return;
  const retained = checkRetainedVolume(draft.observed);
  if (retained !== undefined) return warnOnce(draft, claim, retained.reason, retained.message);
  if (annotationsOf(claim)[ANNOTATIONS.importRequiresScratch] === "true" && draft.observed.scratch !== undefined) {
    return waitForScratchName(draft, claim, draft.observed.scratch);
  }
  startPod(draft, claim);
}

/** Reports a foreign pod with the worker's name, such as that of an earlier PVC which is not yet garbage collected. */
function reportForeignPod(draft: DataVolumeDraft, claim: Claim, { metadata }: Pod): void {
  draft.requeue(GC_WAIT_MS);
  const isLeftover = metadata.ownerReferences?.some(
    ({ kind, name }) => kind === "PersistentVolumeClaim" && name === claim.metadata.name,
  );
  if (isLeftover === true) return;
  const message = `pod ${metadata.name} exists and does not belong to this import`;
  recordState(draft, claim, stopped("ErrStartingPod", message), { event: "ErrStartingPod" });
}
