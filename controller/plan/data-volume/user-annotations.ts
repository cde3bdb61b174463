/**
 * The one way to read what a user has set. A PVC has only the copy from its creation, which misses later edits of its
 * DataVolume, and a clone without a size has no PVC until its source is measured.
 */
import type { DataVolume } from "../../api/cdi.ts";
import { defined } from "../../api/defined.ts";
import type { Claim, StringMap } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { annotationsThatAre } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import type { ObservedDataVolume } from "./observed.ts";

type Objects = Pick<ObservedDataVolume, "dataVolume" | "target">;

const OF_CLAIM = annotationsThatAre("read from the PVC");
const OF_EITHER = annotationsThatAre("read from either");
const OF_ANY_DATA_VOLUME = annotationsThatAre("read from any DataVolume");

/** The annotations of `settingsOwner`, apart from those whose row in api/names.ts says otherwise. */
export function userAnnotations(objects: Objects): StringMap {
  const { dataVolume, target } = objects;
  const annotations: Record<string, string | undefined> = { ...annotationsOf(settingsOwner(objects)) };
  for (const name of OF_CLAIM) annotations[name] = annotationsOf(target ?? dataVolume)[name];
  for (const name of OF_EITHER) annotations[name] = annotationsOf(dataVolume)[name] ?? annotationsOf(target)[name];
  for (const name of OF_ANY_DATA_VOLUME) annotations[name] = annotationsOf(dataVolume ?? target)[name];
  return defined(annotations) as StringMap;
}

/** The DataVolume, unless there is a PVC that it does not control. Sharing the PVC's name is not enough. */
export function settingsOwner({ dataVolume, target }: Objects): DataVolume | Claim | undefined {
  return target === undefined || (dataVolume !== undefined && isControlledBy(target, dataVolume)) ? dataVolume : target;
}
