/**
 * Predicates on any pod: its role, whether it has ended, and which PVCs it mounts.
 */
import type { Container, Pod, PodVolume } from "./kube.ts";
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

/** True if the pod is labelled with one of the roles that the controller gives its pods. */
export function hasPodRole(pod: Pod): boolean {
  return isPodRole(pod.metadata.labels?.[LABELS.workerRole]);
}

/** The path of the decant command in the worker image. */
export const DECANT_COMMAND = "/usr/bin/decant";

/** Names of the PVCs that the pod may write. */
export function writtenClaims({ spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap((volume) => {
    const claim = volume.persistentVolumeClaim;
    return claim === undefined || isReadOnly(volume, spec) ? [] : claim.claimName;
  });
}

/**
 * Whether a pod only reads a volume. A volume that no container mounts counts as writable, because KubeVirt passes a
 * hotplugged disk to its VM through the node.
 */
export function isReadOnly({ name, persistentVolumeClaim }: PodVolume, spec: Partial<Pod["spec"]>): boolean {
  if (persistentVolumeClaim?.readOnly === true) return true;
  const containers = [spec.initContainers, spec.containers, spec.ephemeralContainers].flatMap((list) => list ?? []);
  const uses = containers.flatMap((container) => [
    ...(container.volumeMounts ?? []).filter((one) => one.name === name).map(({ readOnly }) => readOnly === true),
    ...(container.volumeDevices ?? [])
      .filter((one) => one.name === name)
      .map(({ devicePath }) => readsAsSource(container, devicePath)),
  ]);
  return uses.length > 0 && !uses.includes(false);
}

/**
 * Whether the container runs decant with this device as its source, which decant opens read-only. The command line is
 * checked rather than a label, because labels get copied to other pods. The command need not be the first word, since
 * an admission webhook may have put a launcher program before it. CDI's sender has its source in a variable instead.
 */
function readsAsSource({ name, command = [], args = [], env = [] }: Container, devicePath: string): boolean {
  if (name === POD_ROLES.sender && env.some((one) => one.name === "MOUNT_POINT" && one.value === devicePath))
    return true;
  const words = [...command, ...args];
  return words.includes(DECANT_COMMAND) && words.includes(`--source=${devicePath}`);
}

export function isWorker(pod: Pod): boolean {
  return pod.metadata.labels?.[LABELS.workerRole] === IMPORTER;
}

/** For a clone's sender or receiver pod: the UID of the target PVC. It comes from a label, which anybody can set. */
export function copyTargetUid({ metadata: { labels } }: Pod): string | undefined {
  const role = labels?.[LABELS.workerRole];
  return role === POD_ROLES.sender || role === POD_ROLES.receiver ? labels?.[LABELS.ownedByUid] : undefined;
}

export function hasEnded(pod: Pod): boolean {
  const phase = pod.status?.phase;
  return phase === "Succeeded" || phase === "Failed";
}

/** When the pod's last container ended, by the node's clock. */
export function endTime({ status }: Pod): string | undefined {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return containers
    .flatMap(({ state }) => state?.terminated?.finishedAt ?? [])
    .sort()
    .at(-1);
}

export function mountedClaims({ spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
}
