/**
 * Releases the finalizers that CDI left on unfinished clones and on DataImportCrons, which would block their deletion for ever. decant sets none.
 */
import type { KubeObject } from "../../api/kube.ts";
import { isLeaving } from "../../api/metadata.ts";
import { GROUP } from "../../api/names.ts";
import type { ActionList } from "./action-list.ts";

const FINALIZERS = ["dataVolumeFinalizer", "clonePopulator", "cloneSource", "dataImportCronFinalizer"].map(
  (name) => `${GROUP}/${name}`,
);

export function releaseCdiFinalizers(list: ActionList, ...objects: readonly (KubeObject | undefined)[]): void {
  for (const object of objects) {
    const finalizers = object?.metadata.finalizers;
    if (object === undefined || finalizers === undefined || !isLeaving(object)) continue;
    const kept = finalizers.filter((name) => !FINALIZERS.includes(name));
    list.patch(object, { metadata: { finalizers: kept } }, { checked: true });
  }
}
