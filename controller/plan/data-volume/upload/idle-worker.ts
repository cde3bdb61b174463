/**
 * Replaces an upload's running worker to yield its scratch volume, to get one back, or to change its size. Only the
 * worker knows that it holds no data, so the reconciler asks it first (reconcile/ask-worker.ts).
 */
import type { UploadState } from "../../../../importer/contract/transfer.ts";
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { sinceMs } from "../../../api/time.ts";
import { diskState, operationOf } from "../../common/claim-state.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { claimToFill, primeRef } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { hasScratch } from "../worker/ending.ts";
import { scratchClaim } from "../worker/scratch-claim.ts";
import { WAIT_POLL_MS } from "../worker/start-worker.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { requestedScratchSize, usualScratchSize } from "./scratch-size.ts";
import { giveUpScratch, neverYields, noScratchReason, wantedReason } from "./upload-scratch.ts";

interface Replacement {
  /** The worker stays unless the API server would admit this PVC. */
  readonly scratch?: Claim;
}

/** A client that is already waiting starts to send within this time, and so keeps the scratch volume. */
const CLIENT_GRACE_MS = 10_000;

const UNREACHABLE_RETRY_MS = 15_000;

/** The worker whose state this pass depends on. */
export function workerToAsk(observed: ObservedDataVolume): Pod | undefined {
  return questionDueInMs(observed) === 0 ? observed.worker : undefined;
}

/** Decides whether the worker that was asked is replaced. @param state undefined for a worker before 0.11.0 */
export function replacementFor(observed: ObservedDataVolume, state: UploadState | undefined): Replacement | undefined {
  const { target, worker, cluster } = observed;
  const claim = claimToFill(observed);
  if (state === "busy" || worker === undefined || claim === undefined) return undefined;
  if (hasOtherSize(observed) || reasonToYield(observed, state) !== undefined) return {};
  if (hasScratch(worker)) return undefined;
  // Nothing tells whether a pool has room, so each failed attempt and each step of the other disk earns one try.
  const stage = stageOfOtherDisk(observed);
  const hasMovedOn = stage !== undefined && stage !== annotationsOf(worker)[ANNOTATIONS.scratchRetried];
  if (state !== "failed" && !hasMovedOn) return undefined;
  const options = { isPrime: claim !== target, size: usualScratchSize(observed, claim) };
  return { scratch: scratchClaim(claim, worker, options, cluster) };
}

/** @returns whether the worker is replaced */
export function replaceIdleWorker(draft: DataVolumeDraft, claim: Claim, worker: Pod): boolean {
  const { observed } = draft;
  const answer = observed.workerAnswer?.uid === worker.metadata.uid ? observed.workerAnswer : undefined;
  if (answer?.state === "failed") draft.annotate(claim, { [ANNOTATIONS.scratchNeeded]: "true" });
  if (answer?.isRetired === true) {
    replace(draft, claim, worker, reasonToYield(observed, answer.state));
    return true;
  }
  markScratch(draft, worker, answer?.state);
  const dueInMs = questionDueInMs(observed);
  if (dueInMs !== undefined) draft.requeue(dueInMs || (answer === undefined ? UNREACHABLE_RETRY_MS : WAIT_POLL_MS));
  return false;
}

/** After a failed attempt the volume stays, because the next attempt may need it and could not get it back. */
function reasonToYield(observed: ObservedDataVolume, state: UploadState | undefined): string | undefined {
  return state === "failed" ? undefined : wantedReason(observed);
}

function replace(draft: DataVolumeDraft, claim: Claim, worker: Pod, reason: string | undefined): void {
  if (reason !== undefined) return giveUpScratch(draft, claim, worker, reason);
  draft.annotate(claim, {
    [ANNOTATIONS.scratchWantedBy]: annotationsOf(worker)[ANNOTATIONS.scratchWantedBy],
    [ANNOTATIONS.scratchRetried]: stageOfOtherDisk(draft.observed),
  });
  removeWorker(draft, worker);
}

/** Tells other disks whether they can ask for the scratch volume. A disk that was refused has to ask again. */
function markScratch(draft: DataVolumeDraft, worker: Pod, state: UploadState | undefined): void {
  const { scratch } = draft.observed;
  const { scratchInUse, scratchWantedBy } = ANNOTATIONS;
  if (scratch === undefined || !isControlledBy(scratch, worker)) return;
  if (state === "busy" || neverYields(draft.observed)) draft.annotate(scratch, { [scratchInUse]: "true" });
  else if (state === "idle") draft.annotate(scratch, { [scratchInUse]: undefined, [scratchWantedBy]: undefined });
}

/** 0 if the worker is to be asked now, or undefined if no answer would change anything. */
function questionDueInMs(observed: ObservedDataVolume): number | undefined {
  const { target, worker, scratch, now } = observed;
  if (operationOf(target) !== "upload" || worker === undefined || readyAddress(worker) === undefined) return undefined;
  if (hasOtherSize(observed)) return 0;
  if (!hasScratch(worker)) {
    const claim = claimToFill(observed);
    return claim !== undefined && noScratchReason(observed, claim) === undefined ? 0 : undefined;
  }
  if (wantedReason(observed) !== undefined)
    return Math.max(0, CLIENT_GRACE_MS - sinceMs(workerStatus(worker)?.state?.running?.startedAt, now));
  return ANNOTATIONS.scratchInUse in annotationsOf(scratch) && !neverYields(observed) ? 0 : undefined;
}

function hasOtherSize(observed: ObservedDataVolume): boolean {
  return annotationsOf(observed.worker)[ANNOTATIONS.scratchSize] !== requestedScratchSize(observed)?.toString();
}

/** What has become of the disk that the worker yielded to; undefined while it is unfinished, or if there is none. */
function stageOfOtherDisk({ namespace, worker, lookup }: ObservedDataVolume): "finished" | "deleted" | undefined {
  const name = annotationsOf(worker)[ANNOTATIONS.scratchWantedBy];
  if (name === undefined) return undefined;
  const claim = lookup.get("PersistentVolumeClaim", namespace, name);
  if (claim === undefined) return lookup.get("DataVolume", namespace, name) === undefined ? "deleted" : undefined;
  const hasPrime = lookup.get(claim.kind, namespace, primeRef(claim).name) !== undefined;
  return diskState(claim, lookup) === "finished" && !hasPrime ? "finished" : undefined;
}
