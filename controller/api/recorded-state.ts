/**
 * The state that the controller records in `decant.dev/` annotations of a PVC. Backup tools, KubeVirt's VM restore and
 * kubectl copy annotations to new PVCs, where this state must be ignored. So one more annotation records the UID of the
 * PVC that the state was written on.
 */
import type { Claim } from "./kube.ts";
import { annotationsOf } from "./metadata.ts";
import { ANNOTATIONS, annotationsThatAre } from "./names.ts";

export const RECORDED_STATE = annotationsThatAre("tied to the PVC");

/**
 * Whether the controller's state annotations were written for this PVC, rather than copied from another. Normally the
 * writtenOn annotation holds the PVC's UID. It is missing if the state was set when the PVC was created, or by an
 * earlier release. The state is then trusted only if the PVC has the createdForDataVolume annotation, which KubeVirt
 * removes when it restores a VM's disk to a new PVC.
 */
export function ownsRecordedState(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  const uid = annotations[ANNOTATIONS.writtenOn];
  return uid === undefined ? annotations[ANNOTATIONS.createdForDataVolume] !== undefined : uid === claim.metadata.uid;
}
