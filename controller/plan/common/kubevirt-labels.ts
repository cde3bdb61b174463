/** KubeVirt's labels, which are copied with a disk from one object to the next. */
import type { KubeObject, StringMap } from "../../api/kube.ts";
import { GROUP } from "../../api/names.ts";

const KUBEVIRT_LABEL = /^(?:[\w.]+\.)?kubevirt\.io\/[\w.-]+$/;

/**
 * Collects the labels that describe a disk, such as its default instance type; later objects override earlier ones.
 * Labels under cdi.kubevirt.io are left out, because they steer controllers rather than describe the disk.
 */
export function kubevirtLabels(...objects: readonly (KubeObject | undefined)[]): StringMap {
  const labels = objects.flatMap((object) => Object.entries(object?.metadata.labels ?? {}));
  return Object.fromEntries(labels.filter(([name]) => KUBEVIRT_LABEL.test(name) && !name.startsWith(`${GROUP}/`)));
}
