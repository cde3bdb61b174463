/**
 * The cluster-wide state and settings that planners read.
 */
import type { Cdi, CdiConfig, StorageProfile } from "../../api/cdi.ts";
import type { Claim, ConfigMap, CsiDriver, Pod, SnapshotClass, StorageClass, Volume } from "../../api/kube.ts";
import type { NodeLabels } from "./topology.ts";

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
  /**
   * True while the work queue is so long that short-lived phases are left out of DataVolume statuses, to save writes.
   */
  readonly isQueueDeep: boolean;
  /** CA certificates of the import proxy; undefined if CDIConfig names none. */
  readonly proxyCertificates?: FoundCertificates | undefined;
  readonly workers: WorkerCounts;
  /** Counts of the running clones that use the copy strategy. */
  readonly copies: CopyCounts;
  /** A Node that is not known yet is fetched after the plan, which is then made again before anything is executed. */
  readonly nodeLabels: NodeLabels;
  /** The Node is fetched in the same way, but for every plan that asks. */
  readonly isCordoned?: (name: string) => boolean;
  /**
   * The newest warning event of a Pending PVC or pod, if it is known yet. A call also schedules a lookup of the
   * object's events, after which the plan runs again.
   */
  readonly warningOf?: (object: Claim | Pod) => { readonly reason: string; readonly message: string } | undefined;
}

/**
 * Counts the running imports or clones. Each holds a "turn": one of the places that --max-imports or --max-clones
 * allows.
 */
export interface TurnCounts {
  readonly total: number;
  /**
   * True if the next free turn must go to another waiting namespace: one that holds fewer turns than `namespace`, or as
   * many and has waited longer.
   */
  readonly mustYield?: (namespace: string) => boolean;
}

export interface CopyCounts extends TurnCounts {
  /** The clone sender pods in a namespace that have no receiver pod. */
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
  /** The log level that worker pods get as `-v`. */
  readonly verbosity: number;
  /** Limits on concurrent imports and clones; 0 means no limit. */
  readonly maxImports: number;
  readonly maxImportsPerNode: number;
  readonly maxClones: number;
  /** The largest disk, in bytes, that is imported if its DataVolume requests no size. */
  readonly maxMeasuredSize: number;
  /** The most bytes per second that the worker of an import or upload reads. */
  readonly limitRate?: number | undefined;
  /** The default size of an upload's scratch volume in bytes, or 0 for none. If undefined, it fits the disk. */
  readonly uploadScratchSize?: number | undefined;
  /** If true, an idle upload never yields its scratch volume to another disk. */
  readonly keepsUploadScratch?: boolean;
  /**
   * If true, importers exit with a failure even on errors that a retry cannot fix, so the kubelet restarts them, as it
   * does CDI's.
   */
  readonly restartsTerminalErrors?: boolean;
  /** Import and poll workers may use their node's cloud identity. */
  readonly allowsNodeIdentity?: boolean;
  /** The labels app.kubernetes.io/part-of and app.kubernetes.io/version, if the installer has supplied them. */
  readonly recommendedLabels: Readonly<Record<string, string>>;
}
