/**
 * Reports each warning about a PVC only once, although plans keep no state. If the PVC has a DataVolume, the warning
 * goes into a condition of that DataVolume. Otherwise it is sent as an event, and its text is stored in an annotation
 * of the PVC, which outlives the event and prevents repeats.
 */
import { truncate } from "../../api/truncate.ts";
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { Reason } from "../../api/reasons.ts";
import type { DataVolumeDraft } from "./draft.ts";

/** The limit of an event's message, in bytes. */
const MAX_WARNING = 1024;

/** @param message a sentence for the user */
export function warnOnce(draft: DataVolumeDraft, claim: Claim, reason: Reason, message: string): void {
  if (draft.observed.dataVolume !== undefined) return draft.problem(reason, message);
  const text = truncate(message, MAX_WARNING);
  if (draft.isAbandoned || annotationsOf(claim)[ANNOTATIONS.warned] === text) return;
  draft.annotate(claim, { [ANNOTATIONS.warned]: text });
  draft.event(claim, "Warning", reason, text);
}

export function clearWarning(draft: DataVolumeDraft, claim: Claim): void {
  if (draft.observed.dataVolume === undefined) draft.annotate(claim, { [ANNOTATIONS.warned]: undefined });
}

/**
 * Reports an event on a PVC that has no DataVolume. To send it only once, call this together with a change that keeps
 * the next plan from repeating the call.
 */
export function claimEvent(
  draft: DataVolumeDraft,
  claim: Claim,
  type: "Normal" | "Warning",
  reason: string,
  message: string,
): void {
  if (draft.observed.dataVolume === undefined) draft.event(claim, type, reason, message);
}
