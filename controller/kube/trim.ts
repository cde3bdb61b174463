/**
 * Trims objects to the fields that planners read, so that memory does not grow with unrelated pods, managedFields or
 * annotations.
 */
import { CACHED_KINDS, type CachedKind } from "../api/kinds.ts";
import type {
  Claim,
  Container,
  ContainerStatus,
  KubeObject,
  ObjectMeta,
  Pod,
  PodCondition,
  PodVolume,
} from "../api/kube.ts";
import { ANNOTATIONS, LAST_APPLIED, NBD_VARIABLE } from "../api/names.ts";
import { endTime, hasEnded, hasPodRole, isReadOnly } from "../api/pods.ts";
import { WORKER_ANNOTATIONS } from "../api/worker-annotations.ts";
import { defined } from "../api/defined.ts";

const NAMED: ReadonlySet<string> = new Set(Object.values(ANNOTATIONS));
const NUMBERED: readonly string[] = [...NAMED].filter((name) => name.endsWith("."));

/**
 * The kinds whose unknown annotations are kept in the cache, because the PVCs and pods created for them inherit those
 * annotations.
 */
const COPIED_FROM: readonly CachedKind[] = ["DataVolume", "PersistentVolumeClaim"];

/**
 * The cache's limit for the total length of an object's unknown annotations, in characters. Above it they are dropped,
 * and reconcile/omitted-annotations.ts fetches them when a plan needs them.
 */
const MAX_COPIED_LENGTH = 4096;

/** @returns undefined if the object need not be cached at all */
export function trim(kind: CachedKind, object: KubeObject): KubeObject | undefined {
  const metadata = trimMetadata(kind, object.metadata);
  if (kind === "Pod") return trimPod({ ...(object as Pod), metadata });
  if (kind === "Namespace") {
    const { labels: _, annotations: __, ...kept } = metadata;
    return metadata.deletionTimestamp === undefined
      ? undefined
      : { apiVersion: object.apiVersion, kind, metadata: kept };
  }
  // Planners see the class that Kubernetes reads, for which an old annotation outranks the spec.
  const storageClassName = metadata.annotations?.[ANNOTATIONS.legacyStorageClass];
  if (kind === "PersistentVolumeClaim" && storageClassName !== undefined)
    return { ...object, metadata, spec: { ...(object as Claim).spec, storageClassName } } as Claim;
  // StorageClass has no spec. Other kinds always get one, so readers need not check.
  const always = kind === "StorageClass" ? { provisioner: "" } : { spec: {} };
  return { ...always, ...object, metadata };
}

function trimMetadata(kind: CachedKind, metadata: ObjectMeta): ObjectMeta {
  const { managedFields: _, ...kept } = metadata as ObjectMeta & { readonly managedFields?: unknown };
  if (kept.annotations === undefined) return kept;
  const all = Object.entries(kept.annotations ?? {}).filter(([name]) => name !== LAST_APPLIED);
  const length = all.reduce(
    (sum, [name, value]) => sum + (isNamedAnnotation(name) ? 0 : name.length + value.length),
    0,
  );
  const isCopied = COPIED_FROM.includes(kind);
  // Cluster-scoped objects keep all annotations, since only administrators can write them.
  const keepsAll = !CACHED_KINDS[kind].namespaced || (isCopied && length <= MAX_COPIED_LENGTH);
  const annotations = Object.fromEntries(keepsAll ? all : all.filter(([name]) => isNamedAnnotation(name)));
  return { ...kept, annotations, ...(isCopied && !keepsAll ? { omitsAnnotations: true } : {}) };
}

/** True for an annotation in ANNOTATIONS. */
export function isNamedAnnotation(name: string): boolean {
  return NAMED.has(name) || NUMBERED.some((prefix) => name.startsWith(prefix));
}

/**
 * Of a pod that decant did not start, keeps only its PVCs, node and lifetime. Returns undefined if it mounts no PVC.
 */
function trimPod(pod: Pod): Pod | undefined {
  const spec = pod.spec ?? { containers: [] };
  if (hasPodRole(pod)) return trimWorker(pod, spec);
  const volumes = (spec.volumes ?? []).flatMap((one) => (one.persistentVolumeClaim ? trimVolume(one, spec) : []));
  if (volumes.length === 0) return undefined;
  const last = hasEnded(pod) ? lastToEnd(pod) : undefined;
  const { name, namespace, uid, resourceVersion, creationTimestamp, deletionTimestamp, ownerReferences } = pod.metadata;
  return {
    apiVersion: pod.apiVersion,
    kind: pod.kind,
    metadata: {
      name,
      ...defined({ namespace, uid, resourceVersion, creationTimestamp, deletionTimestamp, ownerReferences }),
    },
    spec: { containers: [], volumes, ...defined({ nodeName: spec.nodeName }) },
    status: defined({ phase: pod.status?.phase, containerStatuses: last && [last] }),
  };
}

/** The status of the container that ended last, reduced to its end time. */
function lastToEnd(pod: Pod): ContainerStatus | undefined {
  const finishedAt = endTime(pod);
  return finishedAt === undefined
    ? undefined
    : { name: "", restartCount: 0, state: { terminated: { exitCode: 0, finishedAt } } };
}

/**
 * The environment variables of a worker pod that stay in the cache, because planners read them: the label of the
 * progress metric, whether the worker uses direct I/O, and the settings that come from annotations.
 */
const READ_VARIABLES: readonly string[] = [
  "OWNER_UID",
  "CACHE_MODE",
  NBD_VARIABLE,
  ...WORKER_ANNOTATIONS.map(({ variable }) => variable),
];

/**
 * Keeps only the fields of a worker pod that planners read, which cuts it from 8 kB to 3 kB in memory. The pod is the
 * largest object that an import adds to the cache.
 */
function trimWorker(pod: Pod, spec: Partial<Pod["spec"]>): Pod {
  const { containers, initContainers, volumes, nodeName } = spec;
  const { phase, reason, message, podIP, conditions, containerStatuses, initContainerStatuses } = pod.status ?? {};
  return {
    ...pod,
    spec: {
      containers: (containers ?? []).map(trimContainer),
      ...defined({
        initContainers: initContainers?.map(trimContainer),
        volumes: volumes?.map((one) => trimVolume(one, spec)),
        nodeName,
      }),
    },
    status: defined({
      phase,
      reason,
      message,
      podIP,
      conditions: conditions?.flatMap(trimCondition),
      containerStatuses: containerStatuses?.map(trimStatus),
      initContainerStatuses: initContainerStatuses?.map(trimStatus),
    }),
  };
}

const READ_CONDITIONS: readonly string[] = ["Ready", "ContainersReady", "PodReadyToStartContainers"];

function trimCondition(condition: PodCondition): readonly PodCondition[] {
  const { type, status, reason } = condition;
  if (type === "PodScheduled") return [condition];
  return READ_CONDITIONS.includes(type) ? [{ type, status, ...defined({ reason }) }] : [];
}

/** The cache drops the containers' volumeMounts, so a PVC that they mount read-only is marked `readOnly` here. */
function trimVolume(volume: PodVolume, spec: Partial<Pod["spec"]>): PodVolume {
  const { name, persistentVolumeClaim: claim, secret } = volume;
  const persistentVolumeClaim = claim && isReadOnly(volume, spec) ? { ...claim, readOnly: true } : claim;
  return { name, ...defined({ persistentVolumeClaim, secret }) };
}

function trimContainer({ name, image, ports, env }: Container): Container {
  const read = env?.filter((variable) => READ_VARIABLES.includes(variable.name));
  return { name, image, ...defined({ ports, env: read }) };
}

function trimStatus(status: ContainerStatus): ContainerStatus {
  const { name, image, imageID, ready, started, restartCount, state, lastState } = status;
  return { name, restartCount, ...defined({ image, imageID, ready, started, state, lastState }) };
}
