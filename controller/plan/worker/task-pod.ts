/**
 * Pods that run `decant worker`: those of clones, uploads and polls.
 */
import { TLS_DIRECTORY, TRANSFER_PORT, workerIdentity } from "../../../importer/contract/transfer.ts";
import type { Placement } from "../../api/cdi.ts";
import { defined } from "../../api/defined.ts";
import type { Claim, Container, ObjectMeta, Pod } from "../../api/kube.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { controllerReference } from "../../api/ownership.ts";
import type { PodRole } from "../../api/pods.ts";
import { refusedCreation, rejectionReason, warnOnce } from "../claim-events.ts";
import type { ImportDraft } from "../draft.ts";
import type { ClusterFacts, ObservedImport } from "../observed.ts";
import { passingLabels } from "../own-labels.ts";
import { joinName, workerNameOf } from "./object-name.ts";
import { placementAnnotation } from "./placement.ts";
import { podAnnotations } from "./pod-annotations.ts";
import { TARGET_PATHS, TARGET_VOLUME, podLabels, podSpec } from "./pod-spec.ts";
import { workerStatus } from "./running-state.ts";
import type { Mount } from "./worker-pod.ts";
import { isLeaving } from "./worker-removal.ts";

export const TLS_VOLUME = "tls-config";
const PROBE_SECONDS = 2;

/** A Secret that was deleted before its pod started is replaced within this time. */
const CERTIFICATE_RETRY_MS = 30_000;

/** A PVC as a pod attaches it. */
export interface Attachment {
  readonly claim: Claim;
  readonly volume: string;
  readonly path: string;
  readonly readOnly: boolean;
}

export interface TaskPod {
  readonly role: PodRole;
  readonly metadata: ObjectMeta;
  /** Of the decant command. */
  readonly args: readonly string[];
  readonly placement: Placement;
  readonly nodeName?: string | undefined;
  readonly attachments?: readonly Attachment[];
  readonly mounts?: readonly Mount[];
  readonly container?: Partial<Container>;
}

export function targetAttachment(claim: Claim): Attachment {
  const path = claim.spec.volumeMode === "Block" ? TARGET_PATHS.device : TARGET_PATHS.directory;
  return { claim, volume: TARGET_VOLUME, path, readOnly: false };
}

export function sourceAttachment(claim: Claim): Attachment {
  const path = claim.spec.volumeMode === "Block" ? "/dev/cdi-source-volume" : "/var/run/cdi/clone/source";
  return { claim, volume: "cdi-source-vol", path, readOnly: true };
}

export function taskPod(task: TaskPod, cluster: ClusterFacts): Pod {
  const { role, metadata, placement, nodeName, attachments = [], mounts = [] } = task;
  const isDevice = ({ claim }: Attachment): boolean => claim.spec.volumeMode === "Block";
  const volumeDevices = attachments.filter(isDevice).map(({ volume, path }) => ({ name: volume, devicePath: path }));
  const volumeMounts = [
    ...attachments
      .filter((one) => !isDevice(one))
      .map(({ volume, path, readOnly }) => ({ name: volume, mountPath: path, readOnly })),
    ...mounts.map(({ volume, path }) => ({ name: volume.name, mountPath: path })),
  ];
  const volumes = [
    ...attachments.map(({ claim, volume, readOnly }) => ({
      name: volume,
      persistentVolumeClaim: { claimName: claim.metadata.name, readOnly },
    })),
    ...mounts.map(({ volume }) => volume),
  ];
  const container: Container = {
    name: role,
    image: cluster.settings.workerImage,
    command: ["/usr/bin/decant", ...task.args],
    volumeMounts,
    volumeDevices,
    ...task.container,
  };
  const annotations = {
    ...podAnnotations(undefined),
    ...metadata.annotations,
    ...placementAnnotation(placement),
    [ANNOTATIONS.podCreatedByController]: "yes",
  };
  const spec = podSpec({ containers: [container], volumes, ...defined({ nodeName }) }, placement, annotations, cluster);
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...metadata, labels: podLabels(role, metadata.labels, cluster.settings), annotations },
    spec: { ...spec, automountServiceAccountToken: false },
  };
}

export function taskArgs(
  task: string,
  { cluster }: Pick<ObservedImport, "cluster">,
  ...more: string[]
): readonly string[] {
  return ["worker", task, `--verbosity=${cluster.settings.verbosity}`, ...more];
}

/** For a pod that listens on TRANSFER_PORT. */
export function readinessProbe(kind: "https" | "tcp"): Readonly<Record<string, unknown>> {
  const port = TRANSFER_PORT;
  const check = kind === "tcp" ? { tcpSocket: { port } } : { httpGet: { scheme: "HTTPS", path: "/healthz", port } };
  // A busy worker answers late, and must not look gone for that.
  return { ...check, periodSeconds: PROBE_SECONDS, timeoutSeconds: 10, failureThreshold: 6 };
}

/** The pod's address while it accepts connections. */
export function readyAddress(pod: Pod | undefined): string | undefined {
  if (pod === undefined || isLeaving(pod) || workerStatus(pod)?.ready !== true) return undefined;
  return pod.status?.podIP;
}

/** The name is new for each pod, so that it never finds its predecessor's Secret, which is about to be collected. */
export function tlsMount(podName: string, now: Date): Mount {
  const secretName = joinName(podName, now.getTime().toString(36));
  return { volume: { name: TLS_VOLUME, secret: { secretName } }, path: TLS_DIRECTORY };
}

/** The pod owns its Secret, which can therefore only be created after it. The controller may not read it. */
export function provideCertificate(draft: ImportDraft, pod: Pod | undefined, role: "sender" | "receiver"): void {
  const { target, cluster } = draft.now;
  const name = pod?.spec.volumes?.find((volume) => volume.name === TLS_VOLUME)?.secret?.secretName;
  if (pod?.metadata.uid === undefined || target === undefined || name === undefined) return;
  if (isLeaving(pod) || (pod.status?.phase ?? "Pending") !== "Pending") return;
  const rejected = refusedCreation(draft.now, "Secret", name);
  if (rejected !== undefined) {
    return warnOnce(
      draft,
      target,
      rejectionReason(rejected, "ErrStartingPod"),
      `Cannot create Secret ${name}: ${rejected.message}`,
    );
  }
  const metadata = {
    name,
    ...defined({ namespace: pod.metadata.namespace }),
    labels: passingLabels(cluster.settings),
    ownerReferences: [controllerReference(pod)],
  };
  draft.issue({ apiVersion: "v1", kind: "Secret", metadata }, workerIdentity(role, target.metadata.uid ?? ""));
  draft.again(CERTIFICATE_RETRY_MS);
}

/** The metadata of a pod that fills `claim`. Nothing of a tenant's choice applies in another tenant's namespace. */
export function workerMetadata(claim: Claim, target: Claim): ObjectMeta {
  const { namespace } = claim.metadata;
  return {
    name: workerNameOf(claim),
    ...defined({ namespace, labels: namespace === target.metadata.namespace ? target.metadata.labels : undefined }),
    annotations: podAnnotations(claim),
    ownerReferences: [controllerReference(claim)],
  };
}
