/**
 * Holds back a copy while --max-clones others run, or while it would take the room in a quota that another one needs.
 */
import type { Claim, Pod } from "../../../api/kube.ts";
import { annotationsOf, isLeaving } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { ageMs } from "../../../api/time.ts";
import { LOOKS_AGAIN_AFTER_MS, reportWait } from "../worker/start-worker.ts";
import { readyAddress } from "../worker/transfer-pod.ts";
import type { Clone } from "./temporary-objects.ts";

/** A pod that has not started by then gives up its turn, and holds no other back. */
export const STUCK_AFTER_MS = 120_000;

/** Ask only if the copy's first pod would be created otherwise: the next turn is kept for a namespace that asks. */
export function waitsForCloneTurn({ draft, target }: Clone): boolean {
  const { cluster } = draft.now;
  const { maxClones } = cluster.settings;
  if (maxClones === 0) return false;
  const { yields, total } = cluster.copies;
  if (yields?.(target.metadata.namespace ?? "") !== true && total < maxClones) return false;
  reportWait(draft, `waiting for another clone to end: at most ${maxClones} are copied at a time`);
  return true;
}

/** Copies that have met a quota start one at a time, since their senders could fill it and leave no room for a receiver. */
export function waitsForQuota(clone: Clone, claim: Claim): boolean {
  const { draft } = clone;
  const waits = rivalsOf(clone, claim).some(
    (pod) => ageMs(pod, draft.now.now) < STUCK_AFTER_MS || readyAddress(pod) !== undefined,
  );
  if (waits) draft.again(LOOKS_AGAIN_AFTER_MS);
  return waits;
}

/** A sender whose receiver is refused stays while another is still starting, which then gives way. */
export function outwaitsRival(clone: Clone, claim: Claim, sender: Pod | undefined): boolean {
  if (sender === undefined || claim.metadata.namespace !== sender.metadata.namespace) return false;
  return rivalsOf(clone, claim).some((pod) => readyAddress(pod) === undefined && !isLeaving(pod));
}

function rivalsOf({ draft, source, names }: Clone, claim: Claim): readonly Pod[] {
  if (annotationsOf(claim)[ANNOTATIONS.runningReason] !== "ErrExceededQuota") return [];
  const senders = draft.now.cluster.copies.loneSenders?.(source.namespace) ?? [];
  return senders.filter(({ metadata }) => metadata.name !== names.sender);
}
