/**
 * Core Kubernetes objects, with the fields that the controller reads or writes. Nothing is validated here, so readers must handle
 * absent optional fields.
 */

export interface OwnerReference {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean;
  readonly blockOwnerDeletion?: boolean;
}

export type StringMap = Readonly<Record<string, string>>;

export interface ObjectMeta {
  readonly name: string;
  /** Absent for cluster-scoped objects. */
  readonly namespace?: string;
  /** Absent until the object is created. */
  readonly uid?: string;
  readonly resourceVersion?: string;
  readonly generation?: number;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly labels?: StringMap;
  readonly annotations?: StringMap;
  /**
   * Not a Kubernetes field. The controller's cache sets it after dropping large annotations to save memory. The object
   * is then fetched again when a new object has to inherit those annotations.
   */
  readonly omitsAnnotations?: true;
  readonly ownerReferences?: readonly OwnerReference[];
  readonly finalizers?: readonly string[];
}

export interface KubeObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: ObjectMeta;
}

export interface ObjectReference {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly namespace?: string;
  readonly name?: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
}

export interface DataReference {
  readonly apiGroup?: string;
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string;
}

export interface LabelSelector {
  readonly matchLabels?: StringMap;
  readonly matchExpressions?: readonly Readonly<Record<string, unknown>>[];
}

export type AccessMode = "ReadWriteOnce" | "ReadOnlyMany" | "ReadWriteMany" | "ReadWriteOncePod";
export type VolumeMode = "Filesystem" | "Block";

export interface Resources {
  readonly requests?: StringMap;
  readonly limits?: StringMap;
}

export interface ClaimSpec {
  readonly accessModes?: readonly AccessMode[];
  readonly selector?: LabelSelector;
  readonly resources?: Resources;
  readonly volumeName?: string;
  /** "" requests a volume without a class. If the field is absent, the default class is used. */
  readonly storageClassName?: string;
  readonly volumeMode?: VolumeMode;
  readonly dataSource?: DataReference;
  readonly dataSourceRef?: DataReference;
  readonly volumeAttributesClassName?: string;
}

export interface Claim extends KubeObject {
  readonly kind: "PersistentVolumeClaim";
  readonly spec: ClaimSpec;
  readonly status?: {
    readonly phase?: "Pending" | "Bound" | "Lost";
    readonly capacity?: StringMap;
    readonly allocatedResources?: StringMap;
    readonly conditions?: readonly PodCondition[];
  };
}

interface NodeSelectorTerm {
  readonly matchExpressions?: readonly {
    readonly key: string;
    readonly operator: string;
    readonly values?: readonly string[];
  }[];
}

export interface Volume extends KubeObject {
  readonly kind: "PersistentVolume";
  readonly spec: {
    readonly capacity?: StringMap;
    readonly accessModes?: readonly AccessMode[];
    readonly claimRef?: ObjectReference;
    readonly persistentVolumeReclaimPolicy?: "Retain" | "Delete" | "Recycle";
    readonly storageClassName?: string;
    readonly volumeMode?: VolumeMode;
    readonly csi?: { readonly driver: string; readonly volumeAttributes?: StringMap };
    readonly hostPath?: { readonly path: string };
    readonly local?: { readonly path: string };
    readonly nfs?: { readonly path: string };
    readonly nodeAffinity?: { readonly required?: { readonly nodeSelectorTerms?: readonly NodeSelectorTerm[] } };
  };
  readonly status?: {
    readonly phase?: "Pending" | "Available" | "Bound" | "Released" | "Failed";
    /** Set only by Kubernetes 1.31 and later. */
    readonly lastPhaseTransitionTime?: string;
  };
}

export interface StorageClass extends KubeObject {
  readonly kind: "StorageClass";
  readonly provisioner: string;
  readonly parameters?: StringMap;
  readonly allowVolumeExpansion?: boolean;
  readonly volumeBindingMode?: "Immediate" | "WaitForFirstConsumer";
}

export interface CsiDriver extends KubeObject {
  readonly kind: "CSIDriver";
}

export interface ContainerTermination {
  readonly exitCode: number;
  readonly reason?: string;
  readonly message?: string;
  readonly finishedAt?: string;
}

export interface ContainerState {
  readonly waiting?: { readonly reason?: string; readonly message?: string };
  readonly running?: { readonly startedAt?: string };
  readonly terminated?: ContainerTermination;
}

export interface ContainerStatus {
  readonly name: string;
  readonly image?: string;
  readonly imageID?: string;
  readonly ready?: boolean;
  readonly started?: boolean;
  readonly restartCount: number;
  readonly state?: ContainerState;
  readonly lastState?: ContainerState;
}

export interface PodCondition {
  readonly lastTransitionTime?: string;
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

export interface PodVolume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string; readonly readOnly?: boolean };
  readonly configMap?: { readonly name: string };
  readonly secret?: {
    readonly secretName: string;
    readonly items?: readonly { readonly key: string; readonly path: string }[];
  };
  readonly emptyDir?: Readonly<Record<string, unknown>>;
}

export interface EnvironmentVariable {
  readonly name: string;
  readonly value?: string;
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly imagePullPolicy?: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly EnvironmentVariable[];
  readonly ports?: readonly { readonly name?: string; readonly containerPort: number; readonly protocol?: string }[];
  readonly resources?: Resources;
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string; readonly readOnly?: boolean }[];
  readonly volumeDevices?: readonly { readonly name: string; readonly devicePath: string }[];
  readonly readinessProbe?: Readonly<Record<string, unknown>>;
  readonly terminationMessagePolicy?: string;
  readonly securityContext?: Readonly<Record<string, unknown>>;
}

export interface ConfigMap extends KubeObject {
  readonly kind: "ConfigMap";
  readonly data?: StringMap;
  /** Base64, for data that is not UTF-8, such as certificates with comments in a legacy encoding. */
  readonly binaryData?: StringMap;
}

export interface Toleration {
  readonly key?: string;
  readonly operator?: string;
  readonly value?: string;
  readonly effect?: string;
  readonly tolerationSeconds?: number;
}

export interface Node extends KubeObject {
  readonly spec?: {
    readonly unschedulable?: boolean;
    readonly taints?: readonly { readonly key: string; readonly value?: string; readonly effect: string }[];
  };
  readonly status?: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] };
}

export interface Pod extends KubeObject {
  readonly kind: "Pod";
  readonly spec: {
    readonly containers: readonly Container[];
    readonly initContainers?: readonly Container[];
    readonly ephemeralContainers?: readonly Container[];
    readonly volumes?: readonly PodVolume[];
    readonly resources?: Resources;
    readonly restartPolicy?: string;
    readonly nodeName?: string;
    readonly nodeSelector?: StringMap;
    readonly tolerations?: readonly Toleration[];
    readonly affinity?: Readonly<Record<string, unknown>>;
    readonly priorityClassName?: string;
    readonly serviceAccountName?: string;
    readonly imagePullSecrets?: readonly { readonly name: string }[];
    readonly enableServiceLinks?: boolean;
    readonly automountServiceAccountToken?: boolean;
    readonly securityContext?: Readonly<Record<string, unknown>>;
  };
  readonly status?: {
    readonly phase?: "Pending" | "Running" | "Succeeded" | "Failed" | "Unknown";
    readonly reason?: string;
    readonly message?: string;
    readonly podIP?: string;
    readonly conditions?: readonly PodCondition[];
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

/** A VolumeSnapshotClass of `snapshot.storage.k8s.io/v1`. */
export interface SnapshotClass extends KubeObject {
  readonly kind: "VolumeSnapshotClass";
  readonly driver: string;
  readonly parameters?: StringMap;
}

export interface Snapshot extends KubeObject {
  readonly kind: "VolumeSnapshot";
  readonly spec: {
    readonly source?: { readonly persistentVolumeClaimName?: string };
    readonly volumeSnapshotClassName?: string;
  };
  readonly status?: {
    readonly boundVolumeSnapshotContentName?: string;
    readonly creationTime?: string;
    readonly readyToUse?: boolean;
    readonly restoreSize?: string | number;
    readonly error?: { readonly message?: string };
  };
}

export interface SnapshotContent extends KubeObject {
  readonly kind: "VolumeSnapshotContent";
  readonly spec: {
    readonly driver?: string;
    readonly sourceVolumeMode?: VolumeMode;
    readonly deletionPolicy?: "Retain" | "Delete";
    readonly volumeSnapshotRef?: ObjectReference;
  };
}

export interface Secret extends KubeObject {
  readonly kind: "Secret";
  readonly type?: string;
  /** The values are Base64-encoded. */
  readonly data?: StringMap;
}

export interface Ingress extends KubeObject {
  readonly kind: "Ingress";
  readonly spec: {
    readonly defaultBackend?: IngressBackend;
    readonly rules?: readonly {
      readonly host?: string;
      readonly http?: { readonly paths?: readonly { readonly backend?: IngressBackend }[] };
    }[];
  };
}

interface IngressBackend {
  readonly service?: { readonly name?: string };
}

/** An OpenShift Route, which exposes a Service outside the cluster, like an Ingress. */
export interface Route extends KubeObject {
  readonly spec?: { readonly to?: { readonly name?: string } };
  readonly status?: {
    readonly ingress?: readonly { readonly host?: string; readonly conditions?: readonly PodCondition[] }[];
  };
}

export interface Deployment extends KubeObject {
  readonly spec?: {
    readonly replicas?: number;
    readonly template?: { readonly spec?: { readonly containers?: readonly Container[] } };
  };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly readyReplicas?: number;
    readonly updatedReplicas?: number;
    readonly conditions?: readonly PodCondition[];
  };
}

/** How the API server reaches a webhook or an aggregated API. */
export interface ClientConfig {
  /** Base64-encoded CA certificates. */
  readonly caBundle?: string;
  readonly service?: { readonly namespace?: string; readonly name?: string };
}

export interface WebhookConfiguration extends KubeObject {
  readonly webhooks?: readonly { readonly name: string; readonly clientConfig: ClientConfig }[];
}

export interface ApiService extends KubeObject {
  readonly spec: ClientConfig;
  readonly status?: { readonly conditions?: readonly PodCondition[] };
}
