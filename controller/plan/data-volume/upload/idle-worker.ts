/**
 * Replaces an upload's running worker if a disk wants its scratch volume, if that disk is finished or gone, or if the
 * scratch size has changed. Only the worker knows that it has received no data, so the reconciler asks it first
 * (reconcile/retire-worker.ts).
 */
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { isControlledBy } from "../../../api/ownership.ts";
import { sinceMs } from "../../../api/time.ts";
import { diskState, operationOf } from "../../common/claim-state.ts";
import { workerStatus } from "../../common/pod/running-state.ts";
import { primeRef } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { WAIT_POLL_MS } from "../worker/start-worker.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { giveUpScratch, requestedScratchSize, wantedReason } from "./upload-scratch.ts";

/** A client that is already waiting starts to send within this time, and so keeps the scratch volume. */
const CLIENT_GRACE_MS = 10_000;

const UNREACHABLE_RETRY_MS = 15_000;

/** The worker that is to be replaced now if it is idle. */
export function workerToRetire(observed: ObservedDataVolume): Pod | undefined {
  return replacementDueInMs(observed) === 0 ? observed.worker : undefined;
}

/** @returns whether the worker is replaced */
export function replaceIdleWorker(draft: DataVolumeDraft, claim: Claim, worker: Pod): boolean {
  const { retirement, scratch } = draft.observed;
  const dueInMs = replacementDueInMs(draft.observed);
  if (dueInMs === undefined) return false;
  if (retirement === undefined || retirement.uid !== worker.metadata.uid) {
    draft.requeue(dueInMs || UNREACHABLE_RETRY_MS);
    return false;
  }
  const reason = wantedReason(draft.observed);
  if (retirement.isAccepted) {
    if (reason === undefined) removeWorker(draft, worker);
    else giveUpScratch(draft, claim, worker, reason);
  } else if (scratch !== undefined && isControlledBy(scratch, worker)) {
    draft.annotate(scratch, { [ANNOTATIONS.scratchInUse]: "true" });
  }
  return retirement.isAccepted;
}

/** 0 if the worker is to be replaced now, else the time until the next check, or undefined if it stays. */
function replacementDueInMs(observed: ObservedDataVolume): number | undefined {
  const { target, worker, scratch, now } = observed;
  if (operationOf(target) !== "upload" || worker === undefined || readyAddress(worker) === undefined) return undefined;
  if (ANNOTATIONS.scratchInUse in annotationsOf(scratch)) return undefined;
  if (annotationsOf(worker)[ANNOTATIONS.scratchSize] !== requestedScratchSize(observed)?.toString()) return 0;
  const gaveWayTo = annotationsOf(worker)[ANNOTATIONS.scratchWantedBy];
  if (gaveWayTo !== undefined) return isUnfinished(gaveWayTo, observed) ? WAIT_POLL_MS : 0;
  if (wantedReason(observed) === undefined) return undefined;
  return Math.max(0, CLIENT_GRACE_MS - sinceMs(workerStatus(worker)?.state?.running?.startedAt, now));
}

function isUnfinished(name: string, { namespace, lookup }: ObservedDataVolume): boolean {
  const claim = lookup.get("PersistentVolumeClaim", namespace, name);
  if (claim === undefined) return lookup.get("DataVolume", namespace, name) !== undefined;
  return (
    diskState(claim, lookup) !== "finished" || lookup.get(claim.kind, namespace, primeRef(claim).name) !== undefined
  );
}
