/**
 * A snapshot of one DataVolume, which is the planner's whole input. It is identified by namespace and name, and consists of
 * the DataVolume (if any), the target PVC, and the objects created to fill it.
 */
import type { DataVolume, VolumeImportSource, VolumeUploadSource } from "../../api/cdi.ts";
import type { CloneGrant } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim, ConfigMap, KubeObject, Pod, Volume } from "../../api/kube.ts";
import type { ClusterFacts } from "../common/cluster-facts.ts";
import type { Rejection } from "../common/rejection.ts";

export interface ObservedDataVolume {
  readonly now: Date;
  readonly namespace: string;
  readonly name: string;
  readonly dataVolume: DataVolume | undefined;
  /** The PVC of this name, whoever created it. */
  readonly target: Claim | undefined;
  /** The populator source that the target's dataSourceRef names, or will name. */
  readonly source: VolumeImportSource | VolumeUploadSource | undefined;
  /** `prime-<target's uid>`; for a clone, `tmp-pvc-<target's uid>` in the source's namespace. */
  readonly prime: Claim | undefined;
  /** The worker pod of the claim to fill: the prime if there is one, else the target. */
  readonly worker: Pod | undefined;
  /**
   * Workers that nothing else would delete: those of an operation that their PVC no longer asks for, and those of terminating
   * primes of earlier PVCs of this name. The garbage collector waits for the PVC, which waits for its pod.
   */
  readonly orphans: readonly Pod[];
  readonly scratch: Claim | undefined;
  /** The PV of the prime, else of the target. */
  readonly volume: Volume | undefined;
  /**
   * Filled PVs reserved for this import: `decant.dev/meant-for` starts with `<namespace>/<name>/`, whichever PVC they are bound
   * to. Retain protects them during the handover. They cause this import to be planned even if nothing else of it exists.
   */
  readonly reserved: readonly Volume[];
  /** Pods not yet ended, other than the worker, that mount the claim to fill. */
  readonly users: readonly Pod[];
  /** The newest event of a Pending PVC of this import. */
  readonly pending:
    | { readonly claim: string; readonly reason: string; readonly message: string; readonly isWarning?: boolean }
    | undefined;
  /** The copy of the proxy's certificates beside the claim to fill, if it was looked at in this pass. */
  readonly proxyCopy?: ConfigMap | "none" | undefined;
  /** A recent rejection by the API server. During the backoff the plan reports it instead of retrying. */
  readonly rejected: Rejection | undefined;
  /** Events of the prime that have not been copied to the target yet. */
  readonly primeEvents?: readonly { readonly isWarning: boolean; readonly reason: string; readonly message: string }[];
  /** The import's nodes that do not exist or do not respond. */
  readonly lostNodes?: ReadonlyMap<string, "deleted" | "silent">;
  /** The last progress scraped from the worker: `45.31%`. */
  readonly progress: string | undefined;
  /** The DataVolume's verified permission to clone from another namespace. */
  readonly grant?: CloneGrant | undefined;
  /** Temporary objects of clones into a PVC of this name, whether that still exists or not. */
  readonly cloneObjects: readonly KubeObject[];
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
}
