/**
 * Reports events on a PVC once each, although plans are stateless.
 * If the PVC has a DataVolume, a warning becomes that DataVolume's condition. A PVC without one has only events, so the warning's
 * text is also stored in an annotation, which outlives the event and prevents repeats.
 */
import type { Claim } from "../api/kube.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { cutText } from "../api/cut-text.ts";
import { annotationsOf } from "./draft.ts";
import type { ImportDraft } from "./draft.ts";
import type { ObservedImport, Rejection } from "./observed.ts";

/** The limit of an event's message, in bytes. */
const MAX_WARNING = 1024;

const QUOTA_TEXT = "exceeded quota:";

/** @param message a sentence for the user; undefined clears an earlier warning */
export function warnOnce(draft: ImportDraft, claim: Claim, reason: string, message: string | undefined): void {
  if (draft.now.dataVolume !== undefined) {
    if (message !== undefined) draft.problem(reason, message);
    return;
  }
  const text = message === undefined ? undefined : cutText(message, MAX_WARNING);
  if (annotationsOf(claim)[ANNOTATIONS.warned] === text) return;
  draft.annotate(claim, { [ANNOTATIONS.warned]: text });
  if (text !== undefined) draft.event(claim, "Warning", reason, text);
}

/** Reports a one-time event. Call it together with the change that records it. */
export function tell(
  draft: ImportDraft,
  claim: Claim,
  type: "Normal" | "Warning",
  reason: string,
  message: string,
): void {
  if (draft.now.dataVolume === undefined) draft.event(claim, type, reason, message);
}

/** The API server's recent rejection of creating this object, if any. */
export function refusedCreation(
  { rejected }: Pick<ObservedImport, "rejected">,
  kind: string,
  name: string,
): Rejection | undefined {
  return rejected?.do === "create" && rejected.kind === kind && rejected.name === name ? rejected : undefined;
}

/** The condition reason for a rejection. An exceeded quota has its own, whatever the kind of object. */
export function rejectionReason({ message }: Rejection, otherwise: string): string {
  return message.includes(QUOTA_TEXT) ? "ErrExceededQuota" : otherwise;
}
