/**
 * The one way to read what a user has set. A PVC has only the copy from its creation, which misses later edits of its
 * DataVolume, and a clone without a size has no PVC until its source is measured.
 */
import type { DataVolume } from "../../api/cdi.ts";
import type { Claim, StringMap } from "../../api/kube.ts";
import { annotationsOf, filterKeys } from "../../api/metadata.ts";
import { annotationsThatAre } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import type { ObservedDataVolume } from "./observed.ts";

type Objects = Pick<ObservedDataVolume, "dataVolume" | "target">;

const OF_CLAIM = annotationsThatAre("read from the PVC");
const OF_EITHER = annotationsThatAre("read from either");
const OF_ANY_DATA_VOLUME = annotationsThatAre("read from any DataVolume");
const EXCEPTIONS = new Set([...OF_CLAIM, ...OF_EITHER, ...OF_ANY_DATA_VOLUME]);

/** The annotations of `settingsOwner`, apart from those whose row in api/names.ts says otherwise. */
export function userAnnotations(objects: Objects): StringMap {
  const { dataVolume, target } = objects;
  const only = (names: readonly string[], object: DataVolume | Claim | undefined): StringMap =>
    filterKeys(annotationsOf(object), (name) => names.includes(name));
  return {
    ...filterKeys(annotationsOf(settingsOwner(objects)), (name) => !EXCEPTIONS.has(name)),
    ...only(OF_CLAIM, target ?? dataVolume),
    ...only(OF_EITHER, target),
    ...only(OF_EITHER, dataVolume),
    ...only(OF_ANY_DATA_VOLUME, dataVolume ?? target),
  };
}

/** The DataVolume, unless there is a PVC that it does not control. Sharing the PVC's name is not enough. */
export function settingsOwner({ dataVolume, target }: Objects): DataVolume | Claim | undefined {
  return target === undefined || (dataVolume !== undefined && isControlledBy(target, dataVolume)) ? dataVolume : target;
}
