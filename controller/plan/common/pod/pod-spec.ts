/**
 * What all of the controller's pods share: no privileges, user 107, and the cluster's settings for worker pods.
 */
import type { Placement } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import type { Container, Pod, StringMap, PodVolume } from "../../../api/kube.ts";
import { ANNOTATIONS, LABELS } from "../../../api/names.ts";
import type { PodRole } from "../../../api/pods.ts";
import type { ClusterFacts, ControllerSettings } from "../cluster-facts.ts";
import { DEFAULT_RESOURCES } from "../config-values.ts";
import { temporaryLabels } from "../own-labels.ts";
import { withoutTracking } from "../tracking.ts";

/** The user and group of virtual machines, which must be able to open the disks. */
const QEMU_ID = 107;

/** Keeps the pod out of Istio's ambient mesh, whose proxies cut long transfers. A PVC's labels may override this. */
const MESH_LABELS: StringMap = { "istio.io/dataplane-mode": "none" };

export const TLS_VOLUME = "tls-config";
export const TARGET_VOLUME = "cdi-data-vol";
export const TARGET_PATHS = { directory: "/data", device: "/dev/cdi-block-volume" } as const;

type PodParts = Pick<Pod["spec"], "containers" | "initContainers" | "volumes" | "nodeName">;

/** @param annotations the pod's annotations, which name its priority class and service account */
export function podSpec(
  parts: PodParts,
  placement: Placement,
  annotations: StringMap,
  { config, settings }: ClusterFacts,
): Pod["spec"] {
  const { containers, initContainers = [] } = parts;
  const profile = config?.spec.tlsSecurityProfile;
  const tlsProfile = profile && { name: "DECANT_TLS_PROFILE", value: JSON.stringify(profile) };
  const finish = (container: Container): Container => ({
    imagePullPolicy: settings.imagePullPolicy,
    ...container,
    ...(tlsProfile && { env: [...(container.env ?? []), tlsProfile] }),
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: {
      capabilities: { drop: ["ALL"] },
      seccompProfile: { type: "RuntimeDefault" },
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      runAsNonRoot: true,
      runAsUser: QEMU_ID,
    },
    resources: config?.status?.defaultPodResourceRequirements ?? DEFAULT_RESOURCES,
  });
  const isMounting = [...initContainers, ...containers].some(({ volumeMounts }) => volumeMounts !== undefined);
  const pullSecrets = config?.status?.imagePullSecrets ?? [];
  const { nodeSelector, tolerations, affinity } = placement;
  return {
    restartPolicy: "OnFailure",
    enableServiceLinks: false,
    ...parts,
    containers: containers.map(finish),
    securityContext: { seccompProfile: { type: "RuntimeDefault" }, ...(isMounting ? { fsGroup: QEMU_ID } : {}) },
    ...defined({
      initContainers: parts.initContainers?.map(finish),
      nodeSelector,
      tolerations,
      affinity,
      priorityClassName: annotations[ANNOTATIONS.podPriorityClass] || undefined,
      serviceAccountName: annotations[ANNOTATIONS.podServiceAccount] || undefined,
      imagePullSecrets: pullSecrets.length === 0 ? undefined : pullSecrets,
    }),
  };
}

/**
 * Metrics, network policies and the controller select pods by decant's labels, so `inherited` cannot override those.
 */
export function podLabels(role: PodRole, inherited: StringMap | undefined, settings: ControllerSettings): StringMap {
  return { ...MESH_LABELS, ...withoutTracking(inherited), ...temporaryLabels(settings), [LABELS.workerRole]: role };
}

export interface Mount {
  readonly volume: PodVolume;
  readonly path: string;
}
