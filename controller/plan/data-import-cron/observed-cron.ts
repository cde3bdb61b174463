/**
 * The input of a DataImportCron's plan.
 */
import type { DataImportCron } from "../../api/cdi.ts";
import type { CloneSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { KubeObject } from "../../api/kube.ts";
import type { ClusterFacts } from "../common/cluster-facts.ts";
import type { DataObject } from "../common/delete-data.ts";
import type { Rejection } from "../common/rejection.ts";

export interface ObservedCron {
  readonly now: Date;
  readonly cron: DataImportCron;
  /** The DataVolumes, PVCs and snapshots that are labelled with the cron's name. */
  readonly labelled: readonly DataObject[];
  /** The permitted, unfinished clones of a source. Each is a DataVolume, or a PVC that has no DataVolume. */
  readonly clonesOf: (source: CloneSource) => readonly KubeObject[];
  /** False for a source PVC in another namespace that the cron's service account may not clone. */
  readonly mayObserveSource: boolean;
  readonly rejected: Rejection | undefined;
  readonly lookup: Lookup;
  readonly cluster: ClusterFacts;
}
