/**
 * Names of annotations, labels and feature gates: CDI's, and our own under `decant.dev/`.
 */

export const GROUP = "cdi.kubevirt.io";
export const API_VERSION = `${GROUP}/v1beta1`;

/** The provisioner of a StorageClass with statically provisioned volumes. */
export const NO_PROVISIONER = "kubernetes.io/no-provisioner";

/** An administrator sets this on a Node that is shut down, so that Kubernetes releases its pods and volumes. */
export const OUT_OF_SERVICE_TAINT = "node.kubernetes.io/out-of-service";

/** A full copy of the object, written by kubectl apply. */
export const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

/** The name of the cluster's only CDIConfig object. */
export const CONFIG_NAME = "config";
export const DEFAULT_OVERHEAD = "0.06";

export const GATE_HONOR_WAIT_FOR_FIRST_CONSUMER = "HonorWaitForFirstConsumer";
export const GATE_CLAIM_ADOPTION = "DataVolumeClaimAdoption";

const own = (name: string): string => `${GROUP}/${name}`;
const storage = (name: string): string => own(`storage.${name}`);

/**
 * - `state`: a PVC does not inherit it from its DataVolume or template, where it would be a stale copy or a tenant's invention
 * - `tied to the PVC`: dropped from an unfinished PVC that got it as a copy (recorded-state.ts)
 * - `mirrored`: copied from the prime to the target, and removed there if the prime lacks it
 * - `reset`: removed before a worker tries again
 * - `read from…`: an exception to the rule of `userAnnotations`
 */
type Trait =
  | "state"
  | "tied to the PVC"
  | "mirrored"
  | "reset"
  | `read from ${"the PVC" | "either" | "any DataVolume"}`;

type Row<Name> = Readonly<{ name: Name; traits: readonly Trait[] }>;

function rowWith(...common: Trait[]): <Name extends string>(name: Name, ...traits: Trait[]) => Row<Name> {
  return (name, ...traits) => ({ name, traits: [...common, ...traits] });
}

/** A setting that users put on a DataVolume, or on a PVC without one. Read it with `userAnnotations`. */
const users = rowWith();
/** What the controller records on a DataVolume's PVCs. */
const state = rowWith("state");
/** The controller writes it on a PVC, but a copy from the DataVolume is kept too. Use `state` for a new one. */
const inherited = rowWith();
/** It is on another kind of object, or belongs to another program. */
const other = rowWith();

const ROWS = {
  usePopulator: inherited(storage("usePopulator")),
  contentType: inherited(storage("contentType")),
  preallocationRequested: inherited(storage("preallocation.requested"), "mirrored"),
  preallocation: state(storage("preallocation"), "mirrored"),
  immediateBind: users(storage("bind.immediate.requested"), "read from the PVC"),
  createdForDataVolume: state(own("createdForDataVolume")),
  populatedFor: inherited(storage("populatedFor")),
  prePopulated: users(storage("prePopulated")),
  checkStaticVolume: users(storage("checkStaticVolume")),
  volumeList: state(storage("persistentVolumeList")),
  allowClaimAdoption: users(own("allowClaimAdoption"), "read from any DataVolume"),
  externalPopulation: state(own("externalPopulation")),

  populatorKind: state(storage("populator.kind")),
  populatorProgress: state(storage("populator.progress")),
  prime: state(storage("populator.pvcPrime")),

  importSource: inherited(storage("import.source")),
  importEndpoint: inherited(storage("import.endpoint")),
  importSecret: inherited(storage("import.secretName")),
  importCertConfigMap: inherited(storage("import.certConfigMap")),
  importInsecureSkipVerify: inherited(storage("import.insecureSkipVerify")),
  importChecksum: inherited(storage("import.checksum")),
  /** A prefix: each header has its own annotation, whose name ends in an index from 0. */
  importExtraHeaders: inherited(storage("import.extraHeaders.")),
  importSecretExtraHeaders: inherited(storage("import.secretExtraHeaders.")),
  importRegistryMethod: inherited(storage("import.registryImportMethod")),
  importRegistryImageStream: inherited(storage("import.registryImageStream")),
  importRegistryArchitecture: inherited(storage("import.registryImageArchitecture")),
  /** CDI's name for `importRegistryLayer`. Both are written, so that an import survives a switch in either direction. */
  importRegistryLayerOfCdi: inherited(storage("import.registryImageLayerMatchAnnotations")),
  importDiskId: inherited(storage("import.diskId")),
  importUuid: inherited(storage("import.uuid")),
  importBackingFile: inherited(storage("import.backingFile")),
  importThumbprint: inherited(storage("import.vddk.thumbprint")),
  /** The URI of the NBD server that exports a `vddk` source's disk, and the Secret with its certificates. */
  nbdConnection: users(storage("import.vddk.nbdConnection")),
  nbdTlsSecret: users(storage("import.vddk.nbdTlsSecret")),
  importPodName: state(storage("import.importPodName"), "reset"),
  importRequiresScratch: state(storage("import.requiresScratch")),
  importRequiresDirectIo: state(storage("import.requiresDirectIo")),
  importFatalError: state(storage("import.fatalError"), "mirrored", "reset"),

  podPhase: state(storage("pod.phase"), "mirrored", "reset"),
  podReady: state(storage("pod.ready"), "mirrored"),
  podRestarts: inherited(storage("pod.restarts"), "mirrored"),
  podSchedulable: state(storage("pod.schedulable"), "mirrored"),
  podRetain: users(storage("pod.retainAfterCompletion"), "read from the PVC"),
  podPriorityClass: inherited(storage("pod.priorityclassname")),
  podServiceAccount: inherited(storage("pod.serviceAccountName")),
  podVddkInitImage: users(storage("pod.vddk.initimageurl")),
  podVddkExtraArgs: users(storage("pod.vddk.extraargs")),
  podCreatedByController: other(storage("createdByController")),
  podCreatedByCdiUpload: other(storage("createdByUploadController")),

  checkpointCurrent: inherited(storage("checkpoint.current"), "mirrored"),
  checkpointPrevious: inherited(storage("checkpoint.previous")),
  checkpointFinal: inherited(storage("checkpoint.final")),
  checkpointDone: state(storage("checkpoint.done"), "mirrored"),
  /** A prefix, which a finished stage's checkpoint follows. The value is the UID of that stage's pod. */
  checkpointCopied: state(storage("checkpoint.copied.")),
  checkpointPodId: state(storage("checkpoint.pod.id")),

  running: state(storage("condition.running"), "mirrored", "reset"),
  runningMessage: state(storage("condition.running.message"), "mirrored", "reset"),
  runningReason: state(storage("condition.running.reason"), "mirrored", "reset"),
  bound: state(storage("condition.bound")),
  boundMessage: state(storage("condition.bound.message")),
  boundReason: state(storage("condition.bound.reason")),

  /** Kubernetes' annotation for the node that the scheduler selected for a PVC. */
  selectedNode: other("volume.kubernetes.io/selected-node"),
  /** Kubernetes sets this when it first asks a provisioner for the PVC's volume. */
  storageProvisioner: other("volume.kubernetes.io/storage-provisioner"),
  migratedTo: other("pv.kubernetes.io/migrated-to"),
  defaultClass: other("storageclass.kubernetes.io/is-default-class"),
  defaultVirtClass: other("storageclass.kubevirt.io/is-default-virt-class"),
  /** The old way to name a PVC's class. Kubernetes prefers it to `spec.storageClassName`. */
  legacyStorageClass: other("volume.beta.kubernetes.io/storage-class"),
  /**
   * The value is `<application>:<group>/<kind>:<namespace>/<name>`. When an Application is deleted, Argo CD deletes the
   * objects that have this annotation and no owner.
   */
  argoTrackingId: other("argocd.argoproj.io/tracking-id"),
  /** Helm adopts an existing object if these two annotations name the release and its namespace. */
  helmRelease: other("meta.helm.sh/release-name"),
  helmNamespace: other("meta.helm.sh/release-namespace"),

  uploadTarget: inherited(storage("upload.target")),
  uploadPodName: state(storage("uploadPodName"), "reset"),

  /** `<namespace>/<name>` of the source of an in-place clone. */
  cloneRequest: state("k8s.io/CloneRequest"),
  cloneOf: state("k8s.io/CloneOf"),
  cloneType: state(own("cloneType")),
  clonePhase: state(own("clonePhase")),
  cloneFallbackReason: state(own("cloneFallbackReason")),
  permissiveClone: inherited(own("permissiveClone")),
  dataSourceNamespace: inherited(own("dataSourceNamespace")),
  sourceVolumeMode: other(storage("import.sourceVolumeMode")),
  /** On a snapshot that a cron of CDI 1.65 or later took: the size of its import. */
  advisedRestoreSize: other(storage("import.advisedRestoreSize")),
  /**
   * These two store, on a clone's source PVC, the measured size of its disk and the PVC's capacity at that time. The
   * misspelling "Kubervirt" is CDI's.
   */
  virtualSize: inherited("cdi.Kubervirt.io/virtualSize"),
  sourceCapacity: inherited("cdi.Kubervirt.io/sourceCapacity"),

  desiredDigest: other(storage("import.sourceDesiredDigest")),
  nextCronTime: other(storage("import.nextCronTime")),
  lastCronTime: other(storage("import.lastCronTime")),
  lastUseTime: other(storage("import.lastUseTime")),
  cronUsesReadWriteOnce: other(own("useReadWriteOnceForDataImportCron")),
  cronSnapshotClass: other(own("snapshotClassForDataImportCron")),
  defaultSnapshotClass: other("snapshot.storage.kubernetes.io/is-default-class"),

  minimumSupportedSize: other(own("minimumSupportedPvcSize")),
  /** For dashboards: the size that the user gave for a new PVC, and the filesystem overhead that was added, in bytes. */
  originalRequestedSize: state(own("originalRequestedSizeBytes")),
  addedOverhead: state(own("fsOverheadBytes")),
  configAuthority: other(own("configAuthority")),

  /** decant's own annotations start here. On a PV that decant retains: the reclaim policy that a handover restores. */
  originalReclaimPolicy: state("decant.dev/original-reclaim-policy"),
  /** On a filled PV during the handover: `<namespace>/<name>/<uid>` of its target PVC. */
  meantFor: other("decant.dev/meant-for"),
  /**
   * The latest warning about a PVC that has no DataVolume. It is stored on that PVC, so that it is reported only once.
   */
  warned: state("decant.dev/warned", "tied to the PVC"),
  /** Users give this a new value to retry a failing import. */
  retry: users("decant.dev/retry", "read from either"),
  /**
   * The value that the `retry` annotation had when the last worker was created, so that a new value can be detected. It
   * is set on the PVC that the worker writes, and on the pod that measures an image.
   */
  retried: state("decant.dev/retried", "tied to the PVC"),
  /**
   * The code of a worker's error that a restart cannot fix. It is set on the PVC that the worker writes, and kept until
   * the user changes the `retry` annotation or the import's settings.
   */
  terminal: state("decant.dev/terminal", "tied to the PVC", "mirrored", "reset"),
  /** On the target PVC: the IP address of the upload worker while it is ready. Tenants can write it. */
  uploadAddress: state("decant.dev/upload-address", "tied to the PVC", "mirrored"),
  /** Users set this to the size of an upload's scratch volume, or to 0 for none. The worker's pod records it in bytes. */
  scratchSize: users("decant.dev/scratch-size", "read from any DataVolume"),
  /** `decant upload` marks its DataVolumes, which it may replace while they have no volume. */
  madeByUpload: other("decant.dev/made-by-upload"),
  /** `decant upload` sets this to the most scratch space that its file can need. It only lowers the default size. */
  scratchLimit: users("decant.dev/scratch-limit", "read from any DataVolume"),
  /** `decant upload` sets this to the same value. It only raises the default size. */
  scratchEstimate: users("decant.dev/scratch-estimate", "read from any DataVolume"),
  /** The record of an upload's scratch PVC, which plan/data-volume/upload/scratch-record.ts explains. */
  scratchReduced: state("decant.dev/scratch-reduced", "tied to the PVC"),
  scratchWantedBy: inherited("decant.dev/scratch-wanted-by"),
  scratchRetried: state("decant.dev/scratch-retried", "tied to the PVC"),
  scratchNeeded: state("decant.dev/scratch-needed", "tied to the PVC"),
  scratchInUse: inherited("decant.dev/scratch-in-use"),
  noScratch: state("decant.dev/no-scratch-reason", "tied to the PVC"),
  /** On a DataVolume: the webhook's signed permission to clone from another namespace. */
  cloneGrant: state("decant.dev/clone-grant"),
  /** On a DataVolume: the UID of the PVC that its grant was used for. The webhook allows only appending to it. */
  cloneGrantUsed: state("decant.dev/clone-grant-used"),
  /**
   * On a PVC: its own UID, recorded with our state annotations. If it differs from the PVC's UID, those annotations
   * were copied from another PVC.
   */
  writtenOn: state("decant.dev/written-on"),
  /** Marks a PVC that was unfinished when a DataVolume adopted it. */
  takenOver: state("decant.dev/taken-over"),
  /** The storage class of the PVC that a snapshot was taken of. It is set on the snapshots that decant creates. */
  storageClass: other("decant.dev/storage-class"),
  /** On the same snapshots: the size of that PVC, as a quantity. Users can set it too. */
  sourceSize: other("decant.dev/source-size"),
  /** On the same snapshots: the labels that a node needed to mount that PVC, as `label=value,…`. Users can set it too. */
  sourceTopology: other("decant.dev/source-topology"),
  /** On a clone's target: `true` once the driver has refused to copy the source on another node than the source's. */
  restoreAtSource: state("decant.dev/restore-at-source"),
  /** On a clone's temporary PVC: `true` once a pod has mounted it, if its driver binds a clone before it has the data. */
  mounted: other("decant.dev/mounted"),
  /**
   * Users set this on a snapshot to choose the storage class that it is restored in, when a clone has to copy it with
   * pods.
   */
  restoreClass: other("decant.dev/restore-class"),
  /** On a PVC that the storage fills for a clone: the bytes that the controller requested, before any webhook. */
  requestedSize: other("decant.dev/requested-size"),
  /** On a clone's temporary PVC or snapshot: `true` once the storage is known to have copied the right source. */
  copyAccepted: other("decant.dev/copy-accepted"),
  /**
   * A clone's source as `<pvc|snapshot>/<namespace>/<name>`, recorded on the target PVC. While this source exists, the
   * clone keeps using it, even if the DataSource now points to another source.
   */
  cloneSource: state("decant.dev/clone-source", "tied to the PVC"),
  /** On a clone's temporary objects: the target's `<namespace>/<name>`. */
  cloneTarget: other("decant.dev/clone-target"),
  /** On the pod that receives a clone's data: the IP address of the pod that sends it. */
  sender: other("decant.dev/sender"),
  /** On a pod: a hash of the node selector, tolerations and affinity that it was created with. */
  placementHash: other("decant.dev/placement"),
  /** On a pod: a hash of the cluster's settings for workers. */
  settingsHash: other("decant.dev/settings"),
  /**
   * A hash of the import's settings, by which later edits are detected. It is set on a worker pod, on a PVC whose
   * worker has failed terminally, and on a DataImportCron's DataVolume.
   */
  requestHash: state("decant.dev/request", "reset"),
  /** On a PVC whose worker has failed terminally: a hash of that worker's NBD export. */
  exportHash: state("decant.dev/export", "reset"),
  /** On the PVC that a multi-stage import writes: its last finished stage and its own UID, as JSON. */
  lastStage: state("decant.dev/last-stage"),
  /** On a finished PVC: the name of the checkpoint that ended its import. */
  finalStage: state("decant.dev/final-stage", "mirrored"),
  /** On a PVC: the size in bytes that its DataVolume requested when the PVC was last sized. */
  sizedFor: state("decant.dev/sized-for"),
  /** Why provisioning of the last prime failed on the selected node. It is set on the pending target PVC. */
  provisioningError: state("decant.dev/provisioning-error"),
  /**
   * A hash of the settings, such as the archive member, that select one disk from a source that holds several. It is
   * set on the objects of a DataImportCron's import.
   */
  selection: other("decant.dev/selection"),
  /** On a PVC: the firmware that its disk seemed to need when it was filled. It is only a hint; nothing acts on it. */
  firmware: inherited("decant.dev/firmware"),
  /** On a PVC: the bytes, seconds and bottleneck of its import, as JSON. It outlives the pod for the success event. */
  throughput: inherited("decant.dev/throughput", "mirrored"),
  /** On a PVC or snapshot: the codes of the warnings and notes about its disk, separated by commas. */
  warnings: inherited("decant.dev/warnings"),
  /** On a DataImportCron's import: it has no warning unless `warnings` says so. An older import may have had some. */
  recordsWarnings: other("decant.dev/records-warnings"),
  /** On a StorageClass or StorageProfile: declares that unwritten ranges of its block volumes read as zeros. */
  unwrittenIsZero: other("decant.dev/unwritten-is-zero"),
  /**
   * The cordoned node that a pod has to run on. It is set on a pod that would otherwise have been pinned to that node.
   */
  cordonedNode: other("decant.dev/cordoned-node"),
  /** On a DataImportCron: why the last poll failed. */
  pollError: other("decant.dev/poll-error"),
  /** On a DataImportCron: the schedule that its next poll was computed from. */
  pollSchedule: other("decant.dev/poll-schedule"),
  /** On CDIConfig: a hash of the spec that was last copied from the CDI object, by which an edit of CDIConfig is noticed. */
  mirroredSpec: other("decant.dev/mirrored-spec"),
  /** On CDIConfig: the installation's namespace. */
  namespace: other("decant.dev/namespace"),
  /** Users set these two to override the image format and the archive member that the worker would detect. */
  format: users("decant.dev/format"),
  member: users("decant.dev/member"),
  /** Users set this to `true` to have a disk with warnings refused. */
  strict: users("decant.dev/strict"),
  /** The codes of the refusals that a user accepts, separated by commas. */
  accept: users("decant.dev/accept"),
  /**
   * The import's `source.registry.layer.matchAnnotations` as JSON, which selects a layer of the registry image. It is
   * set on the PVC that the worker writes.
   */
  importRegistryLayer: inherited("decant.dev/layer"),
  /** Paths of qcow2 overlays, relative to the source's URL. */
  overlays: users("decant.dev/overlays"),
  /** Seconds without data after which a worker gives up on a connection. */
  stallTimeout: users("decant.dev/stall-timeout"),
  /** The most bytes per second that a worker reads. It cannot exceed the controller's --limit-rate. */
  limitRate: users("decant.dev/limit-rate"),
  placementNodeSelector: users("decant.dev/node-selector", "read from any DataVolume"),
  placementTolerations: users("decant.dev/tolerations", "read from any DataVolume"),
  placementAffinity: users("decant.dev/affinity", "read from any DataVolume"),
};

export const ANNOTATIONS = Object.fromEntries(Object.entries(ROWS).map(([key, { name }]) => [key, name])) as {
  readonly [Key in keyof typeof ROWS]: (typeof ROWS)[Key]["name"];
};

export function annotationsThatAre(trait: Trait): readonly string[] {
  return Object.values(ROWS).flatMap(({ name, traits }) => (traits.includes(trait) ? name : []));
}

export const LABELS = {
  app: "app",
  component: "app.kubernetes.io/component",
  managedBy: "app.kubernetes.io/managed-by",
  fillingUp: "alerts.k8s.io/KubePersistentVolumeFillingUp",
  excludeFromBackup: "velero.io/exclude-from-backup",
  /** Velero sets this on every object that it restores. */
  restoreName: "velero.io/restore-name",
  /**
   * `kubectl apply --prune` deletes an object that has this label and is not in the manifests, even if it has an owner.
   */
  applySet: "applyset.kubernetes.io/part-of",
  /** The label that gives a pod's role. Its value is one of POD_ROLES. */
  workerRole: GROUP,
  scrape: `prometheus.${GROUP}`,
  /** Asks CDI's webhook to fill in a PVC's missing fields from the StorageProfile. */
  applyProfile: own("applyStorageProfile"),
  /** On a clone's temporary objects: the target's UID. */
  ownedByUid: own("OwnedByUID"),
  /** On pods that read a clone's source PVC: the UID of that PVC. */
  cloneSourceUid: own("hostAssistedSourcePodCloneSource"),
  dataImportCron: own("dataImportCron"),
  /** On a prime: the admission policy CLAIM_POLICY guards this label, and the PVC's size and class. */
  temporary: "decant.dev/temporary",
  /** With distributed snapshotting, the snapshot controller puts the node of a snapshot on its VolumeSnapshotContent. */
  snapshotNode: "snapshot.storage.kubernetes.io/managed-by",
} as const;

export const PRIME_MARK = { [LABELS.temporary]: "true" } as const;

/**
 * Labels for a disk's default instance type and preference. They are copied to the DataVolume as a set, or not at all.
 */
export const INSTANCETYPE_LABELS: readonly string[] = [
  "instancetype.kubevirt.io/default-instancetype",
  "instancetype.kubevirt.io/default-instancetype-kind",
  "instancetype.kubevirt.io/default-preference",
  "instancetype.kubevirt.io/default-preference-kind",
];

/** The worker's variable for the annotation `nbdConnection`. */
export const NBD_VARIABLE = "IMPORTER_VDDK_NBD_CONNECTION";

export const APP = "containerized-data-importer";
export const MANAGED_BY = "cdi-controller";
export const COMPONENT = "storage";

export const DATA_VOLUME = "DataVolume";
export const VOLUME_IMPORT_SOURCE = "VolumeImportSource";

export const SNAPSHOT_GROUP = "snapshot.storage.k8s.io";

/**
 * Names of objects in deploy/: the webhook configuration, the APIService, the Service behind both of them, and the
 * upload proxy's Service.
 */
export const WEBHOOKS = "decant";
export const TOKEN_API = `v1beta1.upload.${GROUP}`;
export const API_SERVICE_NAME = "decant-api";
export const UPLOAD_PROXY_SERVICE = "cdi-uploadproxy";
export const CONTROLLER_DEPLOYMENT = "decant-controller";
export const CONTROLLER_ACCOUNT = "decant-controller";
export const PROXY_DEPLOYMENT = "decant-upload-proxy";
export const CLAIM_POLICY = "decant-temporary-claims";

export function primeName(targetUid: string): string {
  return `prime-${targetUid}`;
}

export function importSourceName(dataVolumeUid: string): string {
  return populatorSourceName("import", dataVolumeUid);
}

export type Operation = "import" | "upload" | "clone";

/** The kinds that a PVC's dataSourceRef may name. */
export const POPULATOR_KINDS = {
  import: VOLUME_IMPORT_SOURCE,
  upload: "VolumeUploadSource",
  clone: "VolumeCloneSource",
} as const satisfies Record<Operation, string>;

export function populatorSourceName(operation: Operation, dataVolumeUid: string): string {
  return `volume-${operation}-source-${dataVolumeUid}`;
}

export function operationOfKind(kind: string | undefined): Operation | undefined {
  return (Object.keys(POPULATOR_KINDS) as Operation[]).find((operation) => POPULATOR_KINDS[operation] === kind);
}

/** Starts the name of a pod that receives an upload or a clone. */
export const RECEIVER_PREFIX = "cdi-upload";
