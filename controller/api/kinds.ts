/**
 * The kinds that the controller uses, with their API paths and TypeScript types.
 */
import type {
  Cdi,
  CdiConfig,
  DataImportCron,
  DataSource,
  DataVolume,
  NamespacedName,
  StorageProfile,
  VolumeCloneSource,
  VolumeImportSource,
  VolumeUploadSource,
} from "./cdi.ts";
import type {
  Claim,
  CsiDriver,
  KubeObject,
  Pod,
  Snapshot,
  SnapshotClass,
  SnapshotContent,
  StorageClass,
  Volume,
} from "./kube.ts";
import { API_VERSION, SNAPSHOT_GROUP } from "./names.ts";

/** Kinds of which the controller keeps every object in memory. */
export interface CachedKinds {
  readonly CDI: Cdi;
  readonly CDIConfig: CdiConfig;
  readonly CSIDriver: CsiDriver;
  readonly DataImportCron: DataImportCron;
  readonly DataSource: DataSource;
  readonly DataVolume: DataVolume;
  readonly Namespace: KubeObject;
  readonly PersistentVolume: Volume;
  readonly PersistentVolumeClaim: Claim;
  readonly Pod: Pod;
  readonly StorageClass: StorageClass;
  readonly StorageProfile: StorageProfile;
  readonly VolumeImportSource: VolumeImportSource;
  readonly VolumeUploadSource: VolumeUploadSource;
  readonly VolumeCloneSource: VolumeCloneSource;
  /** The cluster may not have the CRDs of these three snapshot kinds. */
  readonly VolumeSnapshot: Snapshot;
  readonly VolumeSnapshotClass: SnapshotClass;
  readonly VolumeSnapshotContent: SnapshotContent;
}

export type CachedKind = keyof CachedKinds;

export interface Kind {
  readonly apiVersion: string;
  readonly kind: string;
  /** The resource name in the API path. */
  readonly plural: string;
  readonly namespaced: boolean;
}

const kind = (apiVersion: string, name: string, plural: string, namespaced = true): Kind => {
  return { apiVersion, kind: name, plural, namespaced };
};

export const CACHED_KINDS: Readonly<Record<CachedKind, Kind>> = {
  CDI: kind(API_VERSION, "CDI", "cdis", false),
  CDIConfig: kind(API_VERSION, "CDIConfig", "cdiconfigs", false),
  CSIDriver: kind("storage.k8s.io/v1", "CSIDriver", "csidrivers", false),
  DataImportCron: kind(API_VERSION, "DataImportCron", "dataimportcrons"),
  DataSource: kind(API_VERSION, "DataSource", "datasources"),
  Namespace: kind("v1", "Namespace", "namespaces", false),
  DataVolume: kind(API_VERSION, "DataVolume", "datavolumes"),
  PersistentVolume: kind("v1", "PersistentVolume", "persistentvolumes", false),
  PersistentVolumeClaim: kind("v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
  Pod: kind("v1", "Pod", "pods"),
  StorageClass: kind("storage.k8s.io/v1", "StorageClass", "storageclasses", false),
  StorageProfile: kind(API_VERSION, "StorageProfile", "storageprofiles", false),
  VolumeImportSource: kind(API_VERSION, "VolumeImportSource", "volumeimportsources"),
  VolumeUploadSource: kind(API_VERSION, "VolumeUploadSource", "volumeuploadsources"),
  VolumeCloneSource: kind(API_VERSION, "VolumeCloneSource", "volumeclonesources"),
  VolumeSnapshot: kind(`${SNAPSHOT_GROUP}/v1`, "VolumeSnapshot", "volumesnapshots"),
  VolumeSnapshotClass: kind(`${SNAPSHOT_GROUP}/v1`, "VolumeSnapshotClass", "volumesnapshotclasses", false),
  VolumeSnapshotContent: kind(`${SNAPSHOT_GROUP}/v1`, "VolumeSnapshotContent", "volumesnapshotcontents", false),
};

export const EVENT = kind("v1", "Event", "events");
export const NODE = kind("v1", "Node", "nodes", false);
export const LEASE = kind("coordination.k8s.io/v1", "Lease", "leases");
export const CUSTOM_RESOURCE_DEFINITION = kind(
  "apiextensions.k8s.io/v1",
  "CustomResourceDefinition",
  "customresourcedefinitions",
  false,
);
export const CONFIG_MAP = kind("v1", "ConfigMap", "configmaps");

export const SECRET = kind("v1", "Secret", "secrets");
export const SERVICE = kind("v1", "Service", "services");
export const CLUSTER_ROLE = kind("rbac.authorization.k8s.io/v1", "ClusterRole", "clusterroles", false);
export const INGRESS = kind("networking.k8s.io/v1", "Ingress", "ingresses");
export const ROUTE = kind("route.openshift.io/v1", "Route", "routes");
export const DEPLOYMENT = kind("apps/v1", "Deployment", "deployments");
export const ACCESS_REVIEW = kind("authorization.k8s.io/v1", "SubjectAccessReview", "subjectaccessreviews", false);
export const API_SERVICE = kind("apiregistration.k8s.io/v1", "APIService", "apiservices", false);
export const WEBHOOK_CONFIGURATION = kind(
  "admissionregistration.k8s.io/v1",
  "MutatingWebhookConfiguration",
  "mutatingwebhookconfigurations",
  false,
);
const ADMISSION = WEBHOOK_CONFIGURATION.apiVersion;
export const ADMISSION_POLICY = kind(ADMISSION, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", false);
export const ADMISSION_POLICY_BINDING = kind(
  ADMISSION,
  "ValidatingAdmissionPolicyBinding",
  "validatingadmissionpolicybindings",
  false,
);
export const VOLUME_POPULATOR = kind("populator.storage.k8s.io/v1beta1", "VolumePopulator", "volumepopulators", false);

export const KINDS: readonly Kind[] = [
  ...Object.values(CACHED_KINDS),
  EVENT,
  NODE,
  LEASE,
  CUSTOM_RESOURCE_DEFINITION,
  CONFIG_MAP,
  SECRET,
  SERVICE,
  CLUSTER_ROLE,
  INGRESS,
  ROUTE,
  DEPLOYMENT,
  ACCESS_REVIEW,
  API_SERVICE,
  WEBHOOK_CONFIGURATION,
  ADMISSION_POLICY,
  ADMISSION_POLICY_BINDING,
  VOLUME_POPULATOR,
];

/** Read access to cached objects, for planners that follow references. */
export interface Lookup {
  get<Name extends CachedKind>(kind: Name, namespace: string | undefined, name: string): CachedKinds[Name] | undefined;
  claimWithUid(uid: string): Claim | undefined;
  allVolumes(): Iterable<Volume>;
  /** The PV whose claimRef has the PVC's UID. */
  volumeOf(claim: Claim): Volume | undefined;
  /** The scratch PVCs of a namespace's uploads. */
  uploadScratchIn(namespace: string): readonly Claim[];
  podsMounting(claim: Claim): readonly Pod[];
  /** The pods that mount the PVC and have not ended. */
  podsUsing(claim: Claim): readonly Pod[];
  /** The DataSources that name `source`, and the PVCs and snapshots that the storage is still creating from it. */
  referrersTo(source: { readonly kind: "pvc" | "snapshot" } & NamespacedName): readonly KubeObject[];
}

export function isCachedKind(name: string): name is CachedKind {
  return Object.hasOwn(CACHED_KINDS, name);
}

/** @throws Error for a kind that is not in this file */
export function kindOf(object: Pick<KubeObject, "apiVersion" | "kind">): Kind {
  const found = KINDS.find((one) => one.kind === object.kind && one.apiVersion === object.apiVersion);
  if (found === undefined) throw new Error(`unknown kind ${object.apiVersion} ${object.kind}`);
  return found;
}

/** @param namespace undefined for all namespaces, or for a cluster-scoped kind */
export function apiPath({ apiVersion, plural, namespaced }: Kind, namespace?: string, name?: string): string {
  const root = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  const where = namespaced && namespace !== undefined ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  return `${root}${where}/${plural}${name === undefined ? "" : `/${encodeURIComponent(name)}`}`;
}
