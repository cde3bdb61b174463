/** Delays a copy while --max-clones other copies run, or while it would use up quota that another copy needs. */
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { ageMs } from "../../../api/time.ts";
import { WAIT_POLL_MS, reportWait } from "../worker/start-worker.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import type { Clone } from "./temporary-objects.ts";

/**
 * A clone's pod that has not started within this time stops counting towards --max-clones, and no longer delays other
 * clones.
 */
export const STUCK_AFTER_MS = 120_000;

/**
 * Whether the copy must wait because of --max-clones. Call this only just before creating a pod, since the call also
 * registers the namespace as waiting to start a clone.
 */
export function waitForCloneTurn({ draft, target }: Clone): boolean {
  const { cluster } = draft.observed;
  const { maxClones } = cluster.settings;
  if (maxClones === 0) return false;
  const { mustYield, total } = cluster.copies;
  if (mustYield?.(target.metadata.namespace ?? "") !== true && total < maxClones) return false;
  reportWait(draft, `waiting for another clone to end: at most ${maxClones} are copied at a time`);
  return true;
}

/**
 * Whether the copy must wait because another copy has a sender pod but no receiver pod yet. Copies that have exceeded a
 * quota start one at a time. Otherwise their senders could use up the quota and leave no room for any receiver.
 */
export function waitForQuota(clone: Clone, claim: Claim): boolean {
  const { draft } = clone;
  const waits = competingSenders(clone, claim).some(
    (pod) => ageMs(pod, draft.observed.now) < STUCK_AFTER_MS || readyAddress(pod) !== undefined,
  );
  if (waits) draft.requeue(WAIT_POLL_MS);
  return waits;
}

/**
 * Whether to keep this clone's ready sender although the quota leaves no room for its receiver. True if another clone's
 * sender is still starting: that other sender will be removed instead, which frees quota.
 */
export function keepsSender(clone: Clone, claim: Claim, sender: Pod | undefined): boolean {
  if (readyAddress(sender) === undefined || claim.metadata.namespace !== sender?.metadata.namespace) return false;
  return competingSenders(clone, claim).some((pod) => readyAddress(pod) === undefined && !isTerminating(pod));
}

function competingSenders({ draft, source, names }: Clone, claim: Claim): readonly Pod[] {
  if (annotationsOf(claim)[ANNOTATIONS.runningReason] !== "ErrExceededQuota") return [];
  const senders = draft.observed.cluster.copies.unpairedSenders?.(source.namespace) ?? [];
  return senders.filter(({ metadata }) => metadata.name !== names.sender);
}
