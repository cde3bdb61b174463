/**
 * Builds the importer pod: one unprivileged container that writes the PVC as user 107, the user of VMs. It contacts only its
 * source, and is configured by its environment and mounts.
 */
import { settings as workerSettings } from "../../../../importer/contract/settings.ts";
import { NBD_TLS_FILES } from "../../../../importer/contract/stage.ts";
import type { Placement } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim, Container, EnvironmentVariable, OwnerReference, Pod, PodVolume } from "../../../api/kube.ts";
import { ANNOTATIONS, LABELS, NBD_VARIABLE } from "../../../api/names.ts";
import { controllerReference } from "../../../api/ownership.ts";
import { IMPORTER } from "../../../api/pods.ts";
import { lastStageOf } from "../../common/checkpoints.ts";
import type { ClusterFacts } from "../../common/cluster-facts.ts";
import { SHARED_DIR, STATE_DIR, envVar, workerEnvironment } from "../../common/pod/environment.ts";
import { serveDisk, sharedVolume, withArchitecture } from "../../common/pod/node-pull.ts";
import { placementAnnotation } from "../../common/pod/placement.ts";
import { podAnnotations } from "../../common/pod/pod-annotations.ts";
import { settingsAnnotation } from "../../common/pod/pod-settings.ts";
import { TARGET_PATHS, TARGET_VOLUME, podLabels, podSpec, type Mount } from "../../common/pod/pod-spec.ts";
import { sourceMounts } from "../../common/pod/source-mounts.ts";
import type { WorkerRequest } from "../../common/pod/worker-request.ts";
import { NBD_CERT_VOLUME, type NbdExport } from "./nbd-export.ts";
import { workerNameOf } from "./object-name.ts";
import { scratchMount } from "./scratch-claim.ts";
import { pinnedNode } from "./worker-placement.ts";

export const METRICS_PORT = { name: "metrics", containerPort: 8443, protocol: "TCP" } as const;

/** This annotation makes OpenShift resolve an image stream's name to the real image. */
const RESOLVE_NAMES = "alpha.image.policy.openshift.io/resolve-names";

export interface WorkerOptions {
  /** The PVC to fill, which must exist. */
  readonly claim: Claim;
  /** The target PVC, whose labels the pod inherits. */
  readonly target: Claim;
  readonly request: WorkerRequest;
  readonly nbd?: NbdExport | undefined;
  readonly placement: Placement;
  readonly cluster: ClusterFacts;
}

export function workerPod({ claim, target, request, nbd, placement, cluster }: WorkerOptions): Pod {
  const { settings } = cluster;
  const mounts = [...mountsOf(claim, request, cluster), ...certificateMounts(nbd)];
  const isBlock = claim.spec.volumeMode === "Block";
  const data: PodVolume = {
    name: TARGET_VOLUME,
    persistentVolumeClaim: { claimName: claim.metadata.name, readOnly: false },
  };
  const importer: Container = {
    name: IMPORTER,
    image: settings.workerImage,
    args: [`-v=${settings.verbosity}`],
    ports: [METRICS_PORT],
    env: [...workerEnvironment(claim, request, cluster), ...stageEnvironment(claim, request, nbd)],
    ...(isBlock ? { volumeDevices: [{ name: TARGET_VOLUME, devicePath: TARGET_PATHS.device }] } : {}),
    ...withMounts([...(isBlock ? [] : [{ volume: data, path: TARGET_PATHS.directory }]), ...mounts]),
  };
  const sidecar = request.nodePull ? serveDisk(request, settings) : undefined;
  const parts = {
    containers: [importer, ...(sidecar === undefined ? [] : [sidecar.server])],
    volumes: [data, ...mounts.map(({ volume }) => volume)],
    ...defined({ initContainers: sidecar && [sidecar.init], nodeName: pinnedNode(claim, target, cluster) }),
  };
  const annotations = {
    ...podAnnotations(claim),
    ...placementAnnotation(placement),
    ...settingsAnnotation(cluster),
    [ANNOTATIONS.podCreatedByController]: "yes",
    ...(request.imageStream ? { [RESOLVE_NAMES]: "*" } : {}),
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name: workerNameOf(claim),
      ...defined({ namespace: claim.metadata.namespace }),
      labels: { ...podLabels(IMPORTER, target.metadata.labels, settings), [LABELS.scrape]: "true" },
      annotations,
      ownerReferences: [ownerReference(claim, request)],
    },
    spec: podSpec(parts, withArchitecture(placement, request), annotations, cluster),
  };
}

/** The importer's mounts other than the PVC to fill, in the same order as in CDI's pods. */
function mountsOf(claim: Claim, request: WorkerRequest, cluster: ClusterFacts): readonly Mount[] {
  // Holds the progress record from which a restarted worker resumes an import to a block volume. On a filesystem
  // volume, that record is stored on the volume itself.
  const state = { volume: { name: "decant-state", emptyDir: {} }, path: STATE_DIR };
  return [
    ...(request.scratch ? [scratchMount(claim)] : []),
    ...sourceMounts(claim.metadata.name, request, cluster),
    ...(request.nodePull ? [{ volume: sharedVolume, path: SHARED_DIR }] : []),
    ...(claim.spec.volumeMode === "Block" ? [state] : []),
  ];
}

/** What changes from stage to stage, besides the checkpoints. */
function stageEnvironment(
  claim: Claim,
  { checkpoint }: WorkerRequest,
  nbd?: NbdExport,
): readonly EnvironmentVariable[] {
  const last = checkpoint.previous === "" ? undefined : lastStageOf(claim);
  return [
    ...(nbd === undefined ? [] : [envVar(NBD_VARIABLE, nbd.uri)]),
    ...(last === undefined ? [] : [envVar("DECANT_LAST_STAGE", JSON.stringify(last))]),
  ];
}

function certificateMounts(nbd: NbdExport | undefined): readonly Mount[] {
  if (nbd?.tlsSecret === undefined) return [];
  const items = Object.values(NBD_TLS_FILES).map((key) => ({ key, path: key }));
  const volume = { name: NBD_CERT_VOLUME, secret: { secretName: nbd.tlsSecret, items } };
  return [{ volume, path: workerSettings.DECANT_NBD_CERT_DIR.default }];
}

function withMounts(mounts: readonly Mount[]): Pick<Container, "volumeMounts"> {
  if (mounts.length === 0) return {};
  return { volumeMounts: mounts.map(({ volume, path }) => ({ name: volume.name, mountPath: path })) };
}

/**
 * OpenShift resolves image streams only for pods without a controller, so the PVC is then a plain owner. The pod is
 * still deleted with the PVC.
 */
function ownerReference(claim: Claim, { imageStream }: WorkerRequest): OwnerReference {
  const reference = controllerReference(claim);
  return imageStream ? { ...reference, controller: false } : reference;
}
