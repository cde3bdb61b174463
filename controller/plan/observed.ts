/**
 * A snapshot of one import, which is the planner's whole input. An import is identified by namespace and name, and consists of
 * the DataVolume (if any), the target PVC, and the objects created to fill it.
 */
import type { Cdi, CdiConfig, DataVolume, StorageProfile, VolumeImportSource, VolumeUploadSource } from "../api/cdi.ts";
import type { CloneGrant } from "../api/clone-source.ts";
import type { Lookup } from "../api/kinds.ts";
import type { Claim, ConfigMap, CsiDriver, KubeObject, Pod, SnapshotClass, StorageClass, Volume } from "../api/kube.ts";

export interface ObservedImport {
  /** For times in conditions, and for what is due. */
  readonly now: Date;
  readonly namespace: string;
  readonly name: string;
  readonly dataVolume: DataVolume | undefined;
  /** The PVC of this name, whoever created it. */
  readonly target: Claim | undefined;
  /** What the target's dataSourceRef names; for a DataVolume, the one of its UID. */
  readonly source: VolumeImportSource | VolumeUploadSource | undefined;
  /** `prime-<target's uid>`; for a clone, `tmp-pvc-<target's uid>` in the source's namespace. */
  readonly prime: Claim | undefined;
  /** The worker pod of the claim to fill: the prime if there is one, else the target. */
  readonly worker: Pod | undefined;
  /**
   * Workers of terminating primes that belonged to earlier PVCs of this name. The garbage collector never deletes them: it waits
   * for the prime, which waits for its pod. They cause this import to be planned.
   */
  readonly orphans: readonly Pod[];
  readonly scratch: Claim | undefined;
  /** The one that the prime's `spec.volumeName` names, else the target's. */
  readonly volume: Volume | undefined;
  /**
   * Filled PVs reserved for this import: `decant.dev/meant-for` starts with `<namespace>/<name>/`, whichever PVC they are bound
   * to. Retain protects them during the handover. They cause this import to be planned even if nothing else of it exists.
   */
  readonly promised: readonly Volume[];
  /** Pods not yet ended, other than the worker, that mount the claim to fill. */
  readonly users: readonly Pod[];
  /** The newest event of a Pending PVC of this import. */
  readonly pending:
    | { readonly claim: string; readonly reason: string; readonly message: string; readonly isWarning?: boolean }
    | undefined;
  /** The kubelet's newest warning about a Pending worker, such as a missing Secret, ConfigMap or volume. */
  readonly workerWarning?: { readonly reason: string; readonly message: string } | undefined;
  /** The copy of the proxy's certificates beside the claim to fill, if it was looked at in this pass. */
  readonly proxyCopy?: ConfigMap | "none" | undefined;
  /** A recent rejection by the API server. During the backoff the plan reports it instead of retrying. */
  readonly rejected: Rejection | undefined;
  /** Events of the prime that have not been copied to the target yet. */
  readonly primeEvents?: readonly { readonly isWarning: boolean; readonly reason: string; readonly message: string }[];
  /** The last progress scraped from the worker: `45.31%`. */
  readonly progress: string | undefined;
  /** The DataVolume's verified permission to clone from another namespace. */
  readonly grant?: CloneGrant | undefined;
  /** Temporary objects of clones into a PVC of this name, whether that still exists or not. */
  readonly cloneObjects: readonly KubeObject[];
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
}

/** Over quota, forbidden or invalid: an immediate retry would fail too. */
export interface Rejection {
  readonly do: "create" | "patch" | "delete";
  readonly kind: string;
  readonly name: string;
  /** `Forbidden`, `Invalid`. */
  readonly reason: string;
  /** In the API server's words. */
  readonly message: string;
}

/** Cluster-wide state that all imports share. */
export interface ClusterFacts {
  readonly storageClasses: readonly StorageClass[];
  readonly profiles: readonly StorageProfile[];
  readonly csiDrivers: readonly CsiDriver[];
  readonly snapshotClasses: readonly SnapshotClass[];
  /** Volumes in phase Available. */
  readonly availableVolumes: readonly Volume[];
  readonly config: CdiConfig | undefined;
  /** The active one. */
  readonly cdi: Cdi | undefined;
  readonly settings: ControllerSettings;
  /** The work queue is so deep that short-lived states are not written. */
  readonly isCrowded: boolean;
  /** CA certificates of the import proxy; undefined if CDIConfig names none. */
  readonly proxyCertificates?: FoundCertificates | undefined;
  readonly workers: WorkerCounts;
}

/** The importers that count against the limits. */
export interface WorkerCounts {
  readonly total: number;
  readonly byNode: ReadonlyMap<string, number>;
  /** True if the next turn belongs to another namespace, which waits and has fewer importers. */
  readonly yields?: (namespace: string) => boolean;
}

/** A ConfigMap's content, or a sentence that says why it is unavailable. */
export type FoundCertificates = Certificates | { readonly missing: string };

export type Certificates = Required<Pick<ConfigMap, "data" | "binaryData">>;

/** Settings from the controller's flags and environment. */
export interface ControllerSettings {
  /** Image of worker pods, and how it is pulled. */
  readonly workerImage: string;
  readonly imagePullPolicy: string;
  /** -v of worker pods. */
  readonly verbosity: number;
  /** 0: no limit. */
  readonly maxImports: number;
  readonly maxImportsPerNode: number;
  /** Importers exit with a failure on terminal errors too, and are restarted, as CDI's are. */
  readonly restartsTerminalErrors?: boolean;
  /** For app.kubernetes.io/part-of and /version, where an installer gives them. */
  readonly recommendedLabels: Readonly<Record<string, string>>;
}
