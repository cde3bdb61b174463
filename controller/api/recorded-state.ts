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
 * A record has no UID if it was created with its PVC, or by an earlier release. It then counts only next to the annotation that
 * names its DataVolume, which KubeVirt's restore strips.
 */
export function ownsRecordedState(claim: Claim): boolean {
  const annotations = annotationsOf(claim);
  const uid = annotations[ANNOTATIONS.writtenOn];
  return uid === undefined ? annotations[ANNOTATIONS.createdForDataVolume] !== undefined : uid === claim.metadata.uid;
}
