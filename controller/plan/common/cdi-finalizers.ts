/**
 * Releases the finalizers that CDI left on unfinished clones and on DataImportCrons, which would block their deletion for ever. decant sets none.
 */
import type { KubeObject } from "../../api/kube.ts";
import { GROUP } from "../../api/names.ts";
import type { ActionList } from "./action-list.ts";

const FINALIZERS = ["dataVolumeFinalizer", "clonePopulator", "cloneSource", "dataImportCronFinalizer"].map(
  (name) => `${GROUP}/${name}`,
);

export function releaseCdiFinalizers(list: ActionList, object: KubeObject): void {
  const finalizers = object.metadata.finalizers?.filter((name) => !FINALIZERS.includes(name));
  if (finalizers !== undefined) list.patch(object, { metadata: { finalizers } }, { checked: true });
}
