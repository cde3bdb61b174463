/**
 * Copies the annotation that requests immediate binding from a DataVolume to its pending PVC, where the other steps
 * read it. This matters only if it was added later, since a new PVC inherits the DataVolume's annotations.
 */
import { annotationsOf, isTerminating } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { bindsImmediately } from "../common/storage-class.ts";
import type { DataVolumeDraft } from "./draft.ts";
import { settingsOwner } from "./user-annotations.ts";

export function passImmediateBinding(draft: DataVolumeDraft): void {
  const { target } = draft.observed;
  const isRequested = annotationsOf(settingsOwner(draft.observed))[ANNOTATIONS.immediateBind] !== undefined;
  if (!isRequested || target?.status?.phase !== "Pending" || isTerminating(target) || bindsImmediately(target)) return;
  // Write a fixed value: only the annotation's presence matters, and the user's value may be of any length.
  draft.annotate(target, { [ANNOTATIONS.immediateBind]: "true" });
}
