/** Pods cannot read a snapshot, so the copy strategy restores it to a temporary PVC and copies from that. */
import { storageSource } from "../../../api/clone-source.ts";
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { discard } from "../stalled-objects.ts";
import { createHelper } from "../../common/helper-objects.ts";
import { snapshotReference } from "../../common/snapshots.ts";
import { defaultClass } from "../../common/storage-class.ts";
import { requestedBytes } from "../target/claim-size.ts";
import { checkNotDeleted, claimSource, volumeModeOf } from "./source.ts";
import type { ClaimSource, SnapshotSource } from "./source.ts";
import { provisioningError, temporaryClaimMetadata } from "./temporary-objects.ts";
import type { Clone, CloneProgress } from "./temporary-objects.ts";

export function restoredSource(clone: Clone, snapshot: SnapshotSource): ClaimSource | CloneProgress {
  const { draft, target, names } = clone;
  const { lookup } = draft.observed;
  const restored = lookup.get("PersistentVolumeClaim", snapshot.namespace, names.restored);
  const storageClassName = restoreClass(clone, snapshot);
  const phase = "SnapshotClone";
  if (restored !== undefined) {
    const source = claimSource(restored, lookup);
    // If provisioning fails, recreate the PVC in a different class only if the user's restoreClass annotation names
    // that class. The provisioner's warning alone is not enough, since it also warns when it is merely slow.
    const isChosen = storageClassName === annotationsOf(snapshot.object)[ANNOTATIONS.restoreClass];
    const isOutdated =
      isChosen && restored.spec.storageClassName !== storageClassName && restoreError(clone, source) !== undefined;
    if (isOutdated) discard(draft, restored);
    return isOutdated || isTerminating(restored) ? { phase } : source;
  }

  if (storageClassName === undefined) {
    const message = `No storage class of ${snapshot.content.spec.driver} exists to restore the snapshot`;
    return { phase, blocker: { reason: "CloneValidationFailed", message } };
  }
  const claim: Claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: temporaryClaimMetadata(clone, names.restored),
    spec: {
      accessModes: ["ReadWriteOnce"],
      storageClassName,
      volumeMode: volumeModeOf(snapshot) ?? target.spec.volumeMode ?? "Filesystem",
      resources: { requests: { storage: String(snapshot.restoreSize || requestedBytes(target.spec)) } },
      dataSourceRef: snapshotReference(snapshot.object),
    },
  };
  return { phase, blocker: checkNotDeleted(snapshot) ?? createHelper(draft, claim, draft.observed) };
}

export function restoreError({ draft, source }: Clone, { object }: ClaimSource): Blocker | undefined {
  const remedy = `To restore it in another class, name that in the annotation ${ANNOTATIONS.restoreClass} of VolumeSnapshot ${source.name}`;
  return source.kind === "snapshot" ? provisioningError(draft, object, remedy) : undefined;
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
