/**
 * What the plan of one DataImportCron may know.
 */
import type { DataImportCron, DataVolume } from "../../api/cdi.ts";
import type { CloneSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Snapshot } from "../../api/kube.ts";
import type { ClusterFacts } from "../common/cluster-facts.ts";
import type { Rejection } from "../common/rejection.ts";

export interface ObservedCron {
  readonly now: Date;
  readonly cron: DataImportCron;
  /** The DataVolumes and snapshots that carry its label. */
  readonly labelled: readonly (DataVolume | Snapshot)[];
  /** Whether an unfinished clone needs a source. */
  readonly isBeingCloned: (source: CloneSource) => boolean;
  readonly rejected: Rejection | undefined;
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
}
