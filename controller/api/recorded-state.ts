/**
 * The state that the controller records in `decant.dev/` annotations of a PVC. Backup tools, KubeVirt's restore and kubectl copy
 * annotations to new PVCs, where they must mean nothing, so the record includes the UID of the PVC that it was written on.
 */
import type { Claim } from "./kube.ts";
import { annotationsOf } from "./metadata.ts";
import { ANNOTATIONS } from "./names.ts";

export const RECORDED_STATE = [
  ANNOTATIONS.cloneSource,
  ANNOTATIONS.terminal,
  ANNOTATIONS.retried,
  ANNOTATIONS.warned,
  ANNOTATIONS.uploadAddress,
] as const;

/**
 * Whether the recorded state was written for this PVC, rather than copied from another. State that was created together
 * with its PVC, or by an earlier release, has no UID. It is then trusted only if the PVC has the createdForDataVolume
 * annotation, which KubeVirt's restore strips.
 */
export function ownsRecordedState(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  const uid = annotations[ANNOTATIONS.writtenOn];
  return uid === undefined ? annotations[ANNOTATIONS.createdForDataVolume] !== undefined : uid === claim.metadata.uid;
}
