/**
 * The labels that follow a disk from one object to the next.
 */
import type { KubeObject, StringMap } from "../../api/kube.ts";
import { GROUP } from "../../api/names.ts";

const KUBEVIRT_LABEL = /^(?:[\w.]+\.)?kubevirt\.io\/[\w.-]+$/;

/** Labels that describe a disk, such as its default instance type; later objects win. CDI's own steer controllers. */
export function kubevirtLabels(...objects: readonly (KubeObject | undefined)[]): StringMap {
  const labels = objects.flatMap((object) => Object.entries(object?.metadata.labels ?? {}));
  return Object.fromEntries(labels.filter(([name]) => KUBEVIRT_LABEL.test(name) && !name.startsWith(`${GROUP}/`)));
}
