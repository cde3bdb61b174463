/**
 * Reads the metadata of an object that may be missing.
 */
import type { KubeObject, StringMap } from "./kube.ts";
import { LABELS } from "./names.ts";

export function annotationsOf(object: KubeObject | undefined): StringMap {
  return object?.metadata.annotations ?? {};
}

/** The labels or annotations whose keys pass the test. */
export function filterKeys(map: StringMap | undefined, isWanted: (key: string) => boolean): StringMap {
  return Object.fromEntries(Object.entries(map ?? {}).filter(([key]) => isWanted(key)));
}

export function isTerminating(object: KubeObject | undefined): boolean {
  return object?.metadata.deletionTimestamp !== undefined;
}

/** The name of the Velero restore that created the object. It comes from a label, which anybody can set. */
export function restoreName(object: KubeObject | undefined): string | undefined {
  return object?.metadata.labels?.[LABELS.restoreName];
}

export function isRestored(object: KubeObject | undefined): boolean {
  return restoreName(object) !== undefined;
}

/** Whether the PVC has the mark of a prime, which the API server guards. */
export function isMarked(object: KubeObject): boolean {
  return object.metadata.labels?.[LABELS.temporary] !== undefined;
}
