/**
 * Fills the target of a clone, by taking the next step for the clone's state. The filled volume is then handed over in
 * the same way as an import's.
 */
import { recordedSource, type Blocker, type CloneSource } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isCloned, isFilled, isFilledOtherwise, operationOf } from "../../common/claim-state.ts";
import { clearWarning, warnOnce } from "../claim-events.ts";
import { claimToFill, fillPath, requestedOperation } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { wantsPrime, warnOfEmptyVolume } from "../prime/prime.ts";
import { planWorker } from "../worker/plan-worker.ts";
import { RESET_WORKER_STATE } from "../worker/retry.ts";
import { provideCertificate } from "../worker/transfer-pod.ts";
import { isWorkerOf } from "../worker/worker-removal.ts";
import { prepareClone } from "./clone-state.ts";
import { planCopy, stopCopy } from "./copy.ts";
import { checkTemporaryObject, checkPermission } from "./permission.ts";
import { SOURCE_RETRY_MS, requestedSource } from "./source.ts";
import { startStorageClone, bindAndExpand, restoreSnapshot } from "./storage-clone.ts";
import type { CloneProgress } from "./temporary-objects.ts";

export function planClone(draft: DataVolumeDraft): void {
  const { target } = draft.observed;
  const progress = target !== undefined && needsClone(draft.observed, target) ? advance(draft, target) : undefined;
  // Stop the copying pods while the clone has to wait. The source may be in use or no longer permitted, so their result
  // could not be accepted.
  if (progress?.phase === "Pending") stopCopy(draft);
  planWorker(draft, progress?.startPod ?? (() => undefined));
  if (target === undefined || draft.observed.target === undefined) return;
  if (progress === undefined) {
    if (fillPath(target) === "populator" && !isFilledOtherwise(draft.observed)) warnOfEmptyVolume(draft, target);
    return;
  }

  const claim = claimToFill(draft.observed);
  const { worker } = draft.observed;
  if (claim !== undefined && worker !== undefined && isWorkerOf(worker, claim))
    provideCertificate(draft, worker, "receiver");
  // There is no prime, so any worker annotations on the target came from a deleted one, and are outdated.
  if (claim === undefined) draft.annotate(target, RESET_WORKER_STATE);
  const { phase, blocker } = progress;
  if (blocker === undefined) clearWarning(draft, target);
  else {
    warnOnce(draft, draft.observed.target ?? target, blocker.reason, blocker.message);
    draft.requeue(SOURCE_RETRY_MS);
  }
  const isWorthWriting = phase !== "Pending" || annotationsOf(target)[ANNOTATIONS.clonePhase] !== undefined;
  if (isWorthWriting && fillPath(target) === "populator") draft.annotate(target, { [ANNOTATIONS.clonePhase]: phase });
}

/** Marks the target of a filled clone as rebinding or finished. Runs after the handover step. */
export function planCloneEnd(draft: DataVolumeDraft): void {
  const { target } = draft.observed;
  if (target === undefined || operationOf(target) !== "clone" || isTerminating(target)) return;
  if (!isFilled(target) || isCloned(target)) return;
  const isBound = target.status?.phase === "Bound";
  if (fillPath(target) === "populator")
    draft.annotate(target, { [ANNOTATIONS.clonePhase]: isBound ? "Succeeded" : "Rebind" });
  if (isBound) draft.annotate(target, { [ANNOTATIONS.cloneOf]: "true" });
}

/** The source that a permitted clone still needs, which must therefore not be deleted. */
export function neededSource(observed: ObservedDataVolume): CloneSource | undefined {
  const { dataVolume, target, grant } = observed;
  let source: CloneSource | Blocker | undefined;
  if (target !== undefined) {
    const isNeeded = operationOf(target) === "clone" && needsClone(observed, target);
    source = isNeeded ? (grant?.source ?? recordedSource(target)) : undefined;
  } else if (dataVolume !== undefined && annotationsOf(dataVolume)[ANNOTATIONS.prePopulated] === undefined) {
    source = requestedOperation(dataVolume) === "clone" ? requestedSource(dataVolume, observed) : undefined;
  }
  return source === undefined || "reason" in source || checkPermission(source, observed) !== undefined
    ? undefined
    : source;
}

function needsClone(observed: ObservedDataVolume, target: Claim): boolean {
  if (target.metadata.uid === undefined || isTerminating(target) || isTerminating(observed.dataVolume)) return false;
  const claim = claimToFill(observed);
  const hasCopy = claim !== undefined && isFilled(claim) && checkTemporaryObject(claim, observed) === undefined;
  if (hasCopy || isFilledOtherwise(observed)) return false;
  return fillPath(target) === "in-place" || wantsPrime(target, observed);
}

function advance(draft: DataVolumeDraft, target: Claim): CloneProgress {
  const state = prepareClone(draft, target);
  switch (state.is) {
    case "waiting":
      return { phase: "Pending", blocker: state.blocker };
    case "copying":
      return planCopy(state.clone);
    case "starting":
      return startStorageClone(state.clone, state.strategy);
    case "snapshotting":
      return restoreSnapshot(state.clone, state.snapshot);
    case "provisioning":
      return bindAndExpand(state.clone, state.claim, state.strategy);
    default:
      return state satisfies never;
  }
}
