/**
 * What a snapshot says about the PVC that it was taken of. decant's own snapshots record it, since that PVC may be gone
 * when they are restored. Whoever can write the snapshot can write the record, so it grants nothing.
 */
import { quantityInBytes } from "../../../importer/contract/quantity.ts";
import { requiredSpace } from "../../../importer/contract/target-size.ts";
import { defined } from "../../api/defined.ts";
import { storageSource } from "../../api/clone-source.ts";
import type { Lookup } from "../../api/kinds.ts";
import type { Claim, Snapshot, StringMap } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, DEFAULT_OVERHEAD, LABELS } from "../../api/names.ts";
import { isOlder } from "../../api/time.ts";
import { capacityOf, requestedBytes } from "../data-volume/target/claim-size.ts";
import { recordedCodes } from "./disk-warnings.ts";
import { restoreSizeOf } from "./snapshots.ts";
import { HOST_NAME, topologyOf, type Topology } from "./topology.ts";

/** 1 PiB. A larger record is ignored. */
const MAX_RECORDED_SIZE = 2 ** 50;
const MAX_TOPOLOGY_LABELS = 8;
const LABEL_TEXT = "[A-Za-z0-9](?:[\\w.-]{0,61}[A-Za-z0-9])?";
const LABEL = new RegExp(`^((?:[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?/)?${LABEL_TEXT})=(${LABEL_TEXT})$`);

/** The annotations for a snapshot of this PVC. */
export function sourceRecord(claim: Claim, lookup: Lookup): StringMap {
  const { storageClassName, volumeMode = "Filesystem" } = claim.spec;
  // The capacity may be a whole pool's, and the request that of an expansion which has not happened.
  const size = Math.min(requestedBytes(claim.spec), capacityOf(claim));
  const labels = [...topologyOfClaim(claim, lookup)].map(([label, value]) => `${label}=${value}`);
  return {
    [ANNOTATIONS.sourceVolumeMode]: volumeMode,
    [ANNOTATIONS.sourceSize]: String(size),
    ...defined({
      [ANNOTATIONS.storageClass]: storageClassName,
      [ANNOTATIONS.sourceTopology]: labels.join() || undefined,
      [ANNOTATIONS.warnings]: recordedCodes(claim),
    }),
  };
}

/**
 * The size of a snapshot's volume in bytes; 0 if unknown. Some drivers report only the bytes in use, or nothing. The
 * snapshot's PVC does not tell, since it may have been expanded since.
 */
export function sourceSizeOf(snapshot: Snapshot): number {
  const annotations = annotationsOf(snapshot);
  const [own = 0, advised = 0] = [ANNOTATIONS.sourceSize, ANNOTATIONS.advisedRestoreSize]
    .map((name) => quantityInBytes(annotations[name] ?? "") ?? 0)
    .map((bytes) => (bytes > 0 && bytes <= MAX_RECORDED_SIZE ? bytes : 0));
  const reported = restoreSizeOf(snapshot);
  if (own > 0 || advised <= reported) return Math.max(reported, own);
  // CDI records the size in its cron's template, to which a filesystem's PVC may have added the overhead.
  const isFilesystem = annotations[ANNOTATIONS.sourceVolumeMode] === "Filesystem";
  return isFilesystem ? requiredSpace(Number(DEFAULT_OVERHEAD), advised) : advised;
}

/** Where a snapshot's volume was; empty if that is unknown, or if every node could mount it. */
export function sourceTopologyOf(snapshot: Snapshot, lookup: Lookup): Topology {
  const recorded = annotationsOf(snapshot)[ANNOTATIONS.sourceTopology];
  if (recorded !== undefined) return parseTopology(recorded);
  const content = lookup.get("VolumeSnapshotContent", undefined, snapshot.status?.boundVolumeSnapshotContentName ?? "");
  const node = content?.metadata.labels?.[LABELS.snapshotNode];
  if (node !== undefined) return new Map([[HOST_NAME, node]]);
  return topologyOfClaim(sourceClaimOf(snapshot, lookup), lookup);
}

/** The PVC that a snapshot was taken of, if it still exists. A newer PVC of that name is another. */
export function sourceClaimOf(snapshot: Snapshot, lookup: Lookup): Claim | undefined {
  const claim = lookup.get("PersistentVolumeClaim", snapshot.metadata.namespace, storageSource(snapshot)?.name ?? "");
  return claim === undefined || isOlder(snapshot, claim) ? undefined : claim;
}

function topologyOfClaim(claim: Claim | undefined, lookup: Lookup): Topology {
  return topologyOf(lookup.get("PersistentVolume", undefined, claim?.spec.volumeName ?? ""));
}

function parseTopology(text: string): Topology {
  const matches = text.split(",", MAX_TOPOLOGY_LABELS).map((pair) => LABEL.exec(pair));
  return new Map(matches.filter((match) => match !== null).map(([, label = "", value = ""]) => [label, value]));
}
