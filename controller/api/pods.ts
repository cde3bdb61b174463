/**
 * Predicates on any pod: its role, whether it has ended, and which PVCs it mounts.
 */
import type { Pod } from "./kube.ts";
import { LABELS } from "./names.ts";

/** The value of LABELS.workerRole on pods that import. */
export const IMPORTER = "importer";

/** The values of LABELS.workerRole, which also name each pod's main container. */
export const POD_ROLES = {
  importer: IMPORTER,
  receiver: "cdi-upload-server",
  sender: "cdi-clone-source",
  prep: "cdi-populator-prep",
  sizeDetection: "size-detection-volume",
  poll: "cdi-source-update-poller",
} as const;

export type PodRole = (typeof POD_ROLES)[keyof typeof POD_ROLES];

export function isPodRole(name: string | undefined): name is PodRole {
  return Object.values<string | undefined>(POD_ROLES).includes(name);
}

/** Any pod of the kinds that the controller starts. */
export function hasPodRole(pod: Pod): boolean {
  return isPodRole(pod.metadata.labels?.[LABELS.workerRole]);
}

/** Names of the PVCs that it may write. */
export function writtenClaims({ spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap(({ persistentVolumeClaim: claim }) =>
    claim === undefined || claim.readOnly === true ? [] : claim.claimName,
  );
}

export function isWorker(pod: Pod): boolean {
  return pod.metadata.labels?.[LABELS.workerRole] === IMPORTER;
}

export function hasEnded(pod: Pod): boolean {
  const phase = pod.status?.phase;
  return phase === "Succeeded" || phase === "Failed";
}

/** Names of the claims that it mounts. */
export function mountedClaims({ spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
}
