/**
 * The status of a DataSource: whether the PVC or snapshot that it names can be cloned.
 */
import type { Action } from "../../api/action.ts";
import type { DataSource } from "../../api/cdi.ts";
import { lookUpDataSource } from "../../api/clone-source.ts";
import type { Blocker, CloneSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { KubeObject } from "../../api/kube.ts";
import { isLeaving } from "../../api/metadata.ts";
import { ActionList } from "../common/action-list.ts";
import { conditionsWith, finding } from "../common/condition-times.ts";
import { kubevirtLabels } from "../common/kubevirt-labels.ts";
import { replacingPatch } from "../common/replacing-patch.ts";

export function planDataSource(dataSource: DataSource, lookup: Lookup, now: Date): readonly Action[] {
  if (isLeaving(dataSource)) return [];
  const source = lookUpDataSource(dataSource, lookup);
  const found = "reason" in source ? source : readySource(source, lookup);
  const isReady = !("reason" in found) && !("reason" in source);
  const ready =
    "reason" in found
      ? finding("Ready", "False", found.reason, found.message)
      : finding("Ready", "True", "Ready", "DataSource is ready to be consumed");
  const status = {
    source: isReady ? { [source.kind]: { namespace: source.namespace, name: source.name } } : undefined,
    conditions: conditionsWith([ready], dataSource.status?.conditions, now),
  };

  const list = new ActionList();
  list.patch(dataSource, { status: replacingPatch(dataSource.status, status) ?? {} });
  // Whoever writes a DataSource may have no right to read another namespace.
  if (isReady && source.namespace === dataSource.metadata.namespace) list.label(dataSource, kubevirtLabels(...found));
  return list.actions;
}

/** @returns the objects that make up the source */
function readySource(
  { kind, namespace, name }: CloneSource,
  lookup: Lookup,
): readonly (KubeObject | undefined)[] | Blocker {
  if (kind === "snapshot") {
    const snapshot = lookup.get("VolumeSnapshot", namespace, name);
    if (snapshot === undefined) return { reason: "NotFound", message: "Snapshot not found" };
    return snapshot.status?.readyToUse === true
      ? [snapshot]
      : { reason: "SnapshotNotReady", message: "Snapshot phase is not ready" };
  }
  const dataVolume = lookup.get("DataVolume", namespace, name);
  const claim = lookup.get("PersistentVolumeClaim", namespace, name);
  const phase = dataVolume === undefined ? "Succeeded" : (dataVolume.status?.phase ?? "Pending");
  if (phase !== "Succeeded") return { reason: phase, message: `Import DataVolume phase ${phase}` };
  return claim === undefined ? { reason: "NotFound", message: "PVC not found" } : [dataVolume, claim];
}
