/**
 * Whether the target is filled through a populator or in place. A provisioner that ignores dataSourceRef binds an empty
 * volume at once, so only CSI provisioners can use the populator path.
 */
import type { DataVolume } from "../../../api/cdi.ts";
import { parseGoBool } from "../../../api/go-bool.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { ClaimSpec } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { findClass } from "../../common/storage-class.ts";

export type PopulatorChoice = { readonly usePopulator: boolean } | { readonly refused: Blocker };

/**
 * The DataVolume's usePopulator annotation decides if it is set. The controller stores its own choice there too, so a
 * recreated PVC is filled in the same way.
 */
export function choosePopulator(dataVolume: DataVolume, spec: ClaimSpec, facts: ClusterFacts): PopulatorChoice {
  const annotation = annotationsOf(dataVolume)[ANNOTATIONS.usePopulator];
  const isCsi = hasCsiDriver(spec, facts);
  if (annotation === undefined) return { usePopulator: isCsi };
  const usePopulator = parseGoBool(annotation);
  if (usePopulator === undefined) {
    const message = `Annotation ${ANNOTATIONS.usePopulator} must be true or false, not ${annotation.slice(0, 100)}`;
    return { refused: { reason: "ErrClaimNotValid", message } };
  }
  if (!usePopulator || isCsi) return { usePopulator };
  const message = `Annotation ${ANNOTATIONS.usePopulator} is true, but ${describeClass(spec, facts)}: the PVC would be bound to an empty volume`;
  return { refused: { reason: "NoCSIDriverForPopulator", message } };
}

/** Whether the PVC's class has a CSI driver. A CSIDriver object has the same name as its provisioner. */
function hasCsiDriver({ storageClassName }: ClaimSpec, facts: ClusterFacts): boolean {
  const provisioner = findClass(facts, storageClassName)?.provisioner;
  return facts.csiDrivers.some(({ metadata }) => metadata.name === provisioner);
}

export function describeClass({ storageClassName }: ClaimSpec, facts: ClusterFacts): string {
  const found = findClass(facts, storageClassName);
  if (found !== undefined) return `storage class ${found.metadata.name} has no CSIDriver ${found.provisioner}`;
  if (storageClassName === undefined) return "there is no default storage class";
  return storageClassName === "" ? "the PVC has no storage class" : `there is no storage class ${storageClassName}`;
}
