/**
 * Copies the annotation that requests immediate binding from a DataVolume to its pending PVC, where the other steps
 * read it. This matters only if it was added later, since a new PVC inherits the DataVolume's annotations.
 */
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import { bindsImmediately } from "../common/storage-class.ts";
import type { DataVolumeDraft } from "./draft.ts";

export function passImmediateBinding(draft: DataVolumeDraft): void {
  const { dataVolume, target } = draft.observed;
  const isRequested = annotationsOf(dataVolume)[ANNOTATIONS.immediateBind] !== undefined;
  if (dataVolume === undefined || !isRequested || target?.status?.phase !== "Pending") return;
  if (!isControlledBy(target, dataVolume) || isTerminating(target) || bindsImmediately(target)) return;
  // Write a fixed value: only the annotation's presence matters, and the user's value may be of any length.
  draft.annotate(target, { [ANNOTATIONS.immediateBind]: "true" });
}
