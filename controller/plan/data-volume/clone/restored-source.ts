/** Pods cannot read a snapshot, so the copy strategy restores it to a temporary PVC and copies from that. */
import { storageSource, type Blocker } from "../../../api/clone-source.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { discard } from "../stalled-objects.ts";
import { createHelper } from "../../common/helper-objects.ts";
import { sourceSizeOf } from "../../common/snapshot-source.ts";
import { snapshotReference } from "../../common/snapshots.ts";
import { defaultClass } from "../../common/storage-class.ts";
import { HOST_NAME } from "../../common/topology.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { requestedBytes } from "../target/claim-size.ts";
import { refusalOf } from "./refusal.ts";
import { provisioningError } from "./remedies.ts";
import { hasWrongSize } from "./restore-size.ts";
import { RESTORE_AT_SOURCE, cordonedNodeOf, mayNeedSourcePlace, nodeOfSource } from "./source-place.ts";
import { checkNotDeleted, claimSource, volumeModeOf, type ClaimSource, type SnapshotSource } from "./source.ts";
import { temporaryClaimMetadata, type Clone, type CloneProgress } from "./temporary-objects.ts";

export function provideRestoredSource(clone: Clone, snapshot: SnapshotSource): ClaimSource | CloneProgress {
  const { draft, target, names } = clone;
  const { lookup } = draft.observed;
  const restored = lookup.get("PersistentVolumeClaim", snapshot.namespace, names.restored);
  const storageClassName = restoreClass(clone, snapshot);
  // This volume is never handed over, and a quota counts its own request, so it may be larger than the target.
  const bytes = sourceSizeOf(snapshot.object) || requestedBytes(target.spec);
  const phase = "SnapshotClone";
  if (restored !== undefined) {
    const source = claimSource(restored, lookup);
    // A terminating snapshot stays only as long as the PVC that waits for it.
    if (isTerminating(snapshot.object) && !isTerminating(restored)) return source;
    // If provisioning fails, recreate the PVC in a different class only if the user's restoreClass annotation names
    // that class. The provisioner's warning alone is not enough, since it also warns when it is merely slow.
    const isChosen = storageClassName === annotationsOf(snapshot.object)[ANNOTATIONS.restoreClass];
    const hasOtherClass =
      isChosen && restored.spec.storageClassName !== storageClassName && restoreError(clone, source) !== undefined;
    const isMisplaced = mustMove(restored, snapshot, draft.observed);
    const isOutdated = hasOtherClass || isMisplaced || hasWrongSize(restored, bytes, draft.observed);
    if (isMisplaced) draft.annotate(target, RESTORE_AT_SOURCE);
    if (isOutdated) discard(draft, restored);
    return isOutdated || isTerminating(restored) ? { phase } : source;
  }

  if (storageClassName === undefined) {
    const message = `No storage class of ${snapshot.content.spec.driver} exists to restore the snapshot`;
    return { phase, blocker: { reason: "CloneValidationFailed", message } };
  }
  const metadata = temporaryClaimMetadata(clone, names.restored);
  // A selected node overrides the scheduler, so it is set only for a driver that is known to need it.
  const isTied =
    annotationsOf(target)[ANNOTATIONS.restoreAtSource] === "true" &&
    cordonedNodeOf(snapshot, draft.observed) === undefined;
  const node = defined({ [ANNOTATIONS.selectedNode]: isTied ? nodeOfSource(snapshot, draft.observed) : undefined });
  const claim: Claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      ...metadata,
      annotations: { ...metadata.annotations, ...node, [ANNOTATIONS.requestedSize]: String(bytes) },
    },
    spec: {
      accessModes: ["ReadWriteOnce"],
      storageClassName,
      volumeMode: volumeModeOf(snapshot) ?? target.spec.volumeMode ?? "Filesystem",
      resources: { requests: { storage: String(bytes) } },
      dataSourceRef: snapshotReference(snapshot.object),
    },
  };
  return { phase, blocker: checkNotDeleted(snapshot) ?? createHelper(draft, claim, draft.observed) };
}

/** Whether the driver keeps refusing to restore the snapshot, and the source's node is yet to be tried. */
function mustMove(restored: Claim, snapshot: SnapshotSource, observed: ObservedDataVolume): boolean {
  if (!mayNeedSourcePlace(snapshot, restored, observed)) return false;
  const node = nodeOfSource(snapshot, observed);
  return node !== undefined && node !== annotationsOf(restored)[ANNOTATIONS.selectedNode];
}

export function restoreError({ draft, source }: Clone, { object }: ClaimSource): Blocker | undefined {
  if (source.kind !== "snapshot") return undefined;
  const { observed } = draft;
  const command = `kubectl annotate --overwrite -n ${source.namespace} volumesnapshot ${source.name}`;
  // NotFound is the answer of a driver that has the snapshot on another node.
  const needsNode = refusalOf(object, observed) === "NotFound" && nodeOfSource(source, observed) === undefined;
  const remedy = needsNode
    ? `If the snapshot is stored on one node, name that node: ${command} ${ANNOTATIONS.sourceTopology}=${HOST_NAME}=NODE`
    : `To restore it in another class, name that class: ${command} ${ANNOTATIONS.restoreClass}=CLASS`;
  return provisioningError(object, remedy, observed);
}

/**
 * The storage class to restore a snapshot in. Unless the user names one, the class that the snapshot was taken in is
 * preferred, because some drivers restore only into the same pool.
 */
function restoreClass({ draft, target }: Clone, { object, namespace, content }: SnapshotSource): string | undefined {
  const { lookup, cluster } = draft.observed;
  const ofDriver = cluster.storageClasses
    .filter(({ provisioner }) => provisioner === content.spec.driver)
    .map(({ metadata }) => metadata.name)
    .sort();
  const preferred = [
    annotationsOf(object)[ANNOTATIONS.restoreClass],
    annotationsOf(object)[ANNOTATIONS.storageClass],
    lookup.get("PersistentVolumeClaim", namespace, storageSource(object)?.name ?? "")?.spec.storageClassName,
    target.spec.storageClassName,
    defaultClass(cluster, "kubevirt")?.metadata.name,
  ];
  return preferred.find((name) => name !== undefined && ofDriver.includes(name)) ?? ofDriver[0];
}
