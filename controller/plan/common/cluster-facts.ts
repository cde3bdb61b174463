/**
 * The cluster-wide state and settings that planners read.
 */
import type { Cdi, CdiConfig, StorageProfile } from "../../api/cdi.ts";
import type { Claim, ConfigMap, CsiDriver, Pod, SnapshotClass, StorageClass, Volume } from "../../api/kube.ts";

export interface ClusterFacts {
  readonly storageClasses: readonly StorageClass[];
  readonly profiles: readonly StorageProfile[];
  readonly csiDrivers: readonly CsiDriver[];
  readonly snapshotClasses: readonly SnapshotClass[];
  /** Volumes in phase Available. */
  readonly availableVolumes: readonly Volume[];
  readonly config: CdiConfig | undefined;
  /** The oldest CDI object, other than our placeholder. */
  readonly cdi: Cdi | undefined;
  readonly settings: ControllerSettings;
  /** The work queue is so deep that short-lived states are not written. */
  readonly isQueueDeep: boolean;
  /** CA certificates of the import proxy; undefined if CDIConfig names none. */
  readonly proxyCertificates?: FoundCertificates | undefined;
  readonly workers: WorkerCounts;
  /** Running clones of the copy strategy. */
  readonly copies: CopyCounts;
  /** The newest warning event of a Pending object, once it is known. Asking has it looked up, and the plan repeated. */
  readonly warningOf?: (object: Claim | Pod) => { readonly reason: string; readonly message: string } | undefined;
}

/** A turn is one slot under --max-imports or --max-clones. */
export interface TurnCounts {
  readonly total: number;
  /** True if the next turn belongs to another namespace, which waits and holds fewer turns. */
  readonly mustYield?: (namespace: string) => boolean;
}

export interface CopyCounts extends TurnCounts {
  /** The senders in a namespace that have no receiver. */
  readonly unpairedSenders?: (namespace: string) => readonly Pod[];
}

export interface WorkerCounts extends TurnCounts {
  readonly byNode: ReadonlyMap<string, number>;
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
  readonly maxClones: number;
  /** The largest disk, in bytes, that is imported without a size. */
  readonly maxMeasuredSize: number;
  /** Importers exit with a failure on terminal errors too, and are restarted, as CDI's are. */
  readonly restartsTerminalErrors?: boolean;
  /** Import and poll workers may use their node's cloud identity. */
  readonly allowsNodeIdentity?: boolean;
  /** For app.kubernetes.io/part-of and /version, where an installer gives them. */
  readonly recommendedLabels: Readonly<Record<string, string>>;
}
