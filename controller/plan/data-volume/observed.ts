/**
 * The planner's whole input: the observed state of one DataVolume. It is identified by namespace and name, and consists
 * of the DataVolume (if any), the target PVC, and the objects created to fill it.
 */
import type { UploadState } from "../../../importer/contract/transfer.ts";
import type { DataVolume, VolumeImportSource, VolumeUploadSource } from "../../api/cdi.ts";
import type { CloneGrant } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim, ConfigMap, KubeObject, Pod, Volume } from "../../api/kube.ts";
import type { ClusterFacts } from "../common/cluster-facts.ts";
import type { Rejection } from "../common/rejection.ts";

/** A `silent` node does not respond. With the taint `out-of-service`, an administrator has confirmed that it is off. */
export type NodeLoss = "deleted" | "silent" | "out-of-service";

export interface ObservedDataVolume {
  readonly now: Date;
  readonly namespace: string;
  readonly name: string;
  readonly dataVolume: DataVolume | undefined;
  /** The PVC of this name, whoever created it. */
  readonly target: Claim | undefined;
  /** The populator source that the target's dataSourceRef names, or will name. */
  readonly source: VolumeImportSource | VolumeUploadSource | undefined;
  /**
   * The temporary PVC that is filled for the target. It is named `prime-<target's uid>`, or for a clone
   * `tmp-pvc-<target's uid>` in the source's namespace.
   */
  readonly prime: Claim | undefined;
  /** The worker pod that writes the prime, or the target if there is no prime. */
  readonly worker: Pod | undefined;
  /**
   * Worker pods that nothing else would delete. Either their PVC now asks for another operation or stage, or they mount
   * the terminating prime of a deleted target of this name. In the second case the garbage collector is stuck: it deletes
   * the pod only after the prime, which stays while the pod mounts it.
   */
  readonly orphans: readonly Pod[];
  readonly scratch: Claim | undefined;
  /** The prime's PV, or else the target's. */
  readonly volume: Volume | undefined;
  /**
   * Filled PVs that are reserved for a PVC of this name, whichever PVC they are bound to: their `decant.dev/meant-for`
   * starts with `<namespace>/<name>/`. The policy Retain protects them during the handover. Such a PV triggers a plan
   * even if the DataVolume and its PVCs are gone.
   */
  readonly reserved: readonly Volume[];
  /** The pods that mount the PVC to fill and have not ended, other than the worker. */
  readonly users: readonly Pod[];
  /** The newest event of a Pending PVC of this import. */
  readonly pending:
    | {
        readonly claim: string;
        readonly reason: string;
        readonly message: string;
        readonly isWarning?: boolean;
        /** The time between the first and the last of the driver's latest refusals. */
        readonly refusedForMs?: number;
      }
    | undefined;
  /**
   * The ConfigMap with the worker's copy of the proxy's certificates. "none" if it does not exist; undefined if it was
   * not fetched in this pass.
   */
  readonly proxyCopy?: ConfigMap | "none" | undefined;
  /**
   * A write that the API server has recently rejected. Until its backoff ends, the plan reports it instead of retrying.
   */
  readonly rejected: Rejection | undefined;
  /** Events of the prime that have not been copied to the target yet. */
  readonly primeEvents?: readonly { readonly isWarning: boolean; readonly reason: string; readonly message: string }[];
  /** The lost nodes among those that this import's pods or PVCs are tied to. */
  readonly lostNodes?: ReadonlyMap<string, NodeLoss>;
  /** The answer of the upload worker with this UID, if it has just been asked. */
  readonly workerAnswer?:
    | { readonly uid: string | undefined; readonly state: UploadState; readonly isRetired: boolean }
    | undefined;
  /** The last progress scraped from the worker, such as `45.31%`. */
  readonly progress: string | undefined;
  /** What the worker waited for at that scrape. It completes "waiting for …". */
  readonly waitingFor?: string | undefined;
  /** The rate and the time left at that scrape, such as `12.5 MB/s, 3 min 20 s left`. */
  readonly speed?: string | undefined;
  /** The DataVolume's verified permission to clone from another namespace. */
  readonly grant?: CloneGrant | undefined;
  /** The temporary objects of clones into a PVC of this name, even if that PVC no longer exists. */
  readonly cloneObjects: readonly KubeObject[];
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
}
