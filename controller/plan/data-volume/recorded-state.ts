/**
 * Makes sure that the state recorded on an unfinished target PVC is not a copy from another PVC (see
 * api/recorded-state.ts). No other PVC is changed.
 */
import type { Claim } from "../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { RECORDED_STATE, ownsRecordedState } from "../../api/recorded-state.ts";
import { diskState, operationOf } from "../common/claim-state.ts";
import type { DataVolumeDraft } from "./draft.ts";
import type { ObservedDataVolume } from "./observed.ts";

/** Removes state that was copied from another PVC. Runs before the steps that read it. */
export function dropCopiedState(draft: DataVolumeDraft): void {
  const target = unfinishedTarget(draft.observed);
  if (target === undefined || ownsRecordedState(target)) return;
  const names = [...RECORDED_STATE, ANNOTATIONS.writtenOn];
  draft.annotate(target, Object.fromEntries(names.map((name) => [name, undefined])));
}

/**
 * Records the PVC's UID next to the controller's state annotations, so that copies on another PVC can be recognised.
 * Runs after the steps that write those annotations, and shares their patch.
 */
export function markRecordedState(draft: DataVolumeDraft): void {
  const target = unfinishedTarget(draft.observed);
  if (RECORDED_STATE.some((name) => annotationsOf(target)[name] !== undefined) && target !== undefined) {
    draft.annotate(target, { [ANNOTATIONS.writtenOn]: target.metadata.uid });
  }
}

function unfinishedTarget({ target, lookup }: ObservedDataVolume): Claim | undefined {
  if (target?.metadata.uid === undefined || isTerminating(target) || operationOf(target) === undefined)
    return undefined;
  return target.status?.phase !== "Bound" || diskState(target, lookup) === "unfinished" ? target : undefined;
}
