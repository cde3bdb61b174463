/**
 * The snapshot and csi-clone strategies: the storage provides a temporary PVC with the source's content, which
 * is then expanded to the target's size.
 */
import type { CloneStrategy } from "../../../api/cdi.ts";
import { cloneObjectNames } from "../../../api/clone-objects.ts";
import { storageSource, type Blocker, type CloneSource } from "../../../api/clone-source.ts";
import type { Claim, Pod, Snapshot } from "../../../api/kube.ts";
import { annotationsOf, isTerminating } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { POD_ROLES, hasEnded } from "../../../api/pods.ts";
import { ageMs, isOlder } from "../../../api/time.ts";
import { createHelper, supervisePod } from "../../common/helper-objects.ts";
import { isUnschedulable, stopped } from "../../common/pod/running-state.ts";
import { taskPod, type TaskPod } from "../../common/pod/task-pod.ts";
import { sourceClaimOf, sourceRecord } from "../../common/snapshot-source.ts";
import { snapshotNotReady, snapshotOf, snapshotReference } from "../../common/snapshots.ts";
import { findClass, waitsForFirstConsumer } from "../../common/storage-class.ts";
import { capabilitiesOf } from "../../storage-profile/capabilities.ts";
import { fillPath } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { isOnDeletedNode } from "../prime/deleted-node.ts";
import { awaitsNodeExpansion, capacityOf, requestedBytes, resizeFailure, volumeSizeOf } from "../target/claim-size.ts";
import { discard } from "../stalled-objects.ts";
import { recordState } from "../worker/record-state.ts";
import { targetAttachment } from "../worker/transfer-pod.ts";
import { pinnedNode, workerPlacement } from "../worker/worker-placement.ts";
import { removeWorker } from "../worker/worker-removal.ts";
import { restartWithoutSnapshot } from "./clean-up.ts";
import { replaceOutgrownTarget } from "./outgrown-target.ts";
import { copyRemedy, lastCopyWarning, originOf, provisioningError } from "./remedies.ts";
import { hasWrongSize, restoreRequest, showsRounding } from "./restore-size.ts";
import { checkNoWriter, checkNotDeleted, snapshotSource, type ClaimSource, type SnapshotSource } from "./source.ts";
import { fallBack, recordStrategy, snapshotClassFor } from "./strategy.ts";
import {
  createTemporaryClaim,
  temporaryMetadata,
  replaceMisplacedPod,
  type Clone,
  type CloneProgress,
} from "./temporary-objects.ts";

/** A snapshot that is not ready within this time is reported to the user. */
const SLOW_SNAPSHOT_MS = 30_000;

const PRE_RESIZE_CAPACITY = "volume.alpha.kubernetes.io/pre-resize-capacity";

export type StorageStrategy = Exclude<CloneStrategy, "copy">;

/**
 * If a bound temporary PVC or a ready temporary snapshot already holds the source's data, returns the strategy that
 * created it.
 */
export function storageCopyOf(observed: ObservedDataVolume, source: CloneSource): CloneStrategy | undefined {
  const { lookup, target } = observed;
  const names = cloneObjectNames(target?.metadata.uid ?? "");
  const sourceOf = (name: string): CloneSource | undefined => {
    const claim = lookup.get("PersistentVolumeClaim", source.namespace, name);
    return claim?.status?.phase === "Bound" && !isTerminating(claim) ? storageSource(claim) : undefined;
  };
  if (sourceOf(names.restored) !== undefined) return "copy";
  if (target === undefined || fillPath(target) !== "populator") return undefined;
  const origin = sourceOf(names.claim);
  if (origin !== undefined) return origin.kind === "pvc" ? "csi-clone" : "snapshot";
  return readySnapshot(observed, source) && "snapshot";
}

/** The snapshot that was taken of the source, once it can be read. */
export function temporarySnapshot(observed: ObservedDataVolume, source: CloneSource): SnapshotSource | undefined {
  const object = readySnapshot(observed, source);
  const found = object && snapshotSource(object, observed.lookup);
  return found === undefined || "reason" in found ? undefined : found;
}

function readySnapshot({ lookup, target }: ObservedDataVolume, { namespace }: CloneSource): Snapshot | undefined {
  if (target === undefined || fillPath(target) !== "populator") return undefined;
  const object = lookup.get("VolumeSnapshot", namespace, cloneObjectNames(target.metadata.uid ?? "").snapshot);
  return object?.status?.readyToUse === true && !isTerminating(object) ? object : undefined;
}

export function startStorageClone(clone: Clone, strategy: StorageStrategy): CloneProgress {
  const { draft, source } = clone;
  const replacing = replaceOutgrownTarget(clone);
  if (replacing !== undefined) return replacing;
  if (source.kind === "snapshot") return restoreSnapshot(clone, source.object);
  const blocker = checkNotDeleted(source) ?? checkNoWriter(source, draft.observed);
  if (strategy === "snapshot") return { phase: "Snapshot", blocker: blocker ?? takeSnapshot(clone, source) };
  return { phase: "CSIClone", blocker: blocker ?? requestVolume(clone, source.object) };
}

/**
 * Has the storage make the target's volume from a PVC or snapshot. A quota counts only the target's request, so if the
 * storage needs a larger volume, pods copy the disk into one of the target's size instead, and find out whether it fits.
 */
function requestVolume(clone: Clone<CloneSource>, from: Claim | Snapshot): Blocker | undefined {
  const { draft, target } = clone;
  const { lookup } = draft.observed;
  const request = requestedBytes(target.spec);
  const [reference, size, original] =
    from.kind === "VolumeSnapshot"
      ? [snapshotReference(from), restoreRequest(from, target), sourceClaimOf(from, lookup)]
      : [{ kind: from.kind, name: from.metadata.name }, volumeSizeOf(from), from];
  // A restore must request the snapshot's size. For a CSI clone, the driver rounds the same request up again.
  const bytes = from.kind === "VolumeSnapshot" ? size : Math.min(size, request);
  if (size <= request || (original !== undefined && showsRounding(original, target, size, lookup)))
    return createTemporaryClaim(clone, { reference, bytes });
  recordStrategy(draft, target, fallBack("SourceLargerThanRequest"));
  return undefined;
}

function takeSnapshot(clone: Clone, source: ClaimSource): Blocker | undefined {
  const { draft, target, names } = clone;
  const className = snapshotClassFor(source, target, draft.observed.cluster);
  const metadata = temporaryMetadata(clone, names.snapshot);
  const annotations = { ...metadata.annotations, ...sourceRecord(source.object, draft.observed.lookup) };
  return createHelper(draft, snapshotOf({ ...metadata, annotations }, source.name, className), draft.observed);
}

export function restoreSnapshot(clone: Clone<CloneSource>, snapshot: Snapshot): CloneProgress {
  const { draft, target } = clone;
  const { status } = snapshot;
  if (status?.readyToUse === true && !isTerminating(snapshot))
    return { phase: "SnapshotClone", blocker: requestVolume(clone, snapshot) };
  const isRoutine = status?.error === undefined && ageMs(snapshot, draft.observed.now) < SLOW_SNAPSHOT_MS;
  if (isRoutine) draft.requeue(SLOW_SNAPSHOT_MS);
  const remedy = lastCopyWarning(snapshot, draft.observed) ?? copyRemedy(target);
  return { phase: "Snapshot", blocker: isRoutine ? undefined : snapshotNotReady(snapshot, remedy) };
}

/**
 * Gets the temporary PVC bound, waits for its data, and expands it to the target's size. Each step may need a pod that
 * mounts the PVC.
 */
export function bindAndExpand(clone: Clone<CloneSource>, claim: Claim, strategy: StorageStrategy): CloneProgress {
  const { draft, target, source, names } = clone;
  const { lookup, cluster } = draft.observed;
  const pod = lookup.get("Pod", source.namespace, names.prep);
  const isBound = claim.status?.phase === "Bound";
  const wanted = requestedBytes(target.spec);
  const isLargeEnough = isBound && capacityOf(claim) >= wanted;
  const needsConsumer =
    clone.selectedNode === undefined && waitsForFirstConsumer(findClass(cluster, claim.spec.storageClassName));
  const isCopying = isBound && waitForData(draft, claim, pod);
  const needsMount = isCopying || (awaitsNodeExpansion(claim) && !isLargeEnough);
  const needsPod = !isTerminating(claim) && (isBound ? needsMount : needsConsumer);
  const provisioning = strategy === "snapshot" ? "SnapshotClone" : "CSIClone";
  const phase = isBound ? "PrepClaim" : provisioning;

  if (mustRestoreAgain(clone, claim)) {
    discard(draft, claim);
    return { phase };
  }
  if (isBound && !isCopying && !isLargeEnough && requestedBytes(claim.spec) < wanted) {
    draft.patch(claim, { spec: { resources: { requests: { storage: String(wanted) } } } });
  }
  const refused = provisioningError(claim, copyRemedy(target), draft.observed);
  if (pod !== undefined) {
    if (needsPod && !hasEnded(pod)) {
      const parsed = workerPlacement(draft.observed, claim);
      if ("placement" in parsed) replaceMisplacedPod(draft, pod, parsed.placement);
      const blocker = refused ?? supervisePod(draft, pod, draft.observed);
      return {
        phase,
        blocker: blocker && isCopying && !isUnschedulable(pod) ? stillCopying(claim, blocker, draft.observed) : blocker,
      };
    }
    removeWorker(draft, pod);
    return { phase };
  }
  if (needsPod) return { phase, blocker: createPrepPod(clone, claim) };
  if (!isBound) restartWithoutSnapshot(clone, claim);
  if (!isLargeEnough || isTerminating(claim)) return { phase, blocker: refused ?? resizeError(claim) };
  // Remove the PV's pre-resize-capacity annotation now, rather than wait for the CSI resizer to do so. If the target
  // were bound while the PV has it, the target would show the capacity from before the expansion.
  if (draft.observed.volume !== undefined) draft.annotate(draft.observed.volume, { [PRE_RESIZE_CAPACITY]: undefined });
  recordState(draft, claim, stopped("Completed", "Clone Complete"), {
    annotations: { [ANNOTATIONS.podPhase]: "Succeeded" },
  });
  return { phase: "Rebind" };
}

function mustRestoreAgain({ draft: { observed }, target }: Clone<CloneSource>, claim: Claim): boolean {
  const origin = originOf(claim, observed);
  // A terminating snapshot stays only as long as the PVC that waits for it.
  if (origin?.kind !== "VolumeSnapshot" || isTerminating(origin)) return false;
  return hasWrongSize(claim, restoreRequest(origin, target), observed);
}

/**
 * Whether a bound PVC may still lack its data. Some drivers copy it later, and only attaching the volume waits for
 * that. The snapshot must stay until then, so this records when the prep pod has started.
 */
function waitForData(draft: DataVolumeDraft, claim: Claim, pod: Pod | undefined): boolean {
  const storageClass = findClass(draft.observed.cluster, claim.spec.storageClassName);
  if (storageClass === undefined || capabilitiesOf(storageClass)?.copiesAfterBinding !== true) return false;
  if (annotationsOf(claim)[ANNOTATIONS.mounted] === "true") return false;
  const hasStarted = pod?.status?.phase === "Running" || pod?.status?.phase === "Succeeded";
  if (!hasStarted || isOlder(pod, claim)) return true;
  draft.annotate(claim, { [ANNOTATIONS.mounted]: "true" });
  return false;
}

function stillCopying(claim: Claim, { reason, message }: Blocker, observed: ObservedDataVolume): Blocker {
  const { metadata } = claim;
  const command = `kubectl delete -n ${metadata.namespace} pvc ${metadata.name}`;
  const remedy =
    lastCopyWarning(claim, observed) ??
    `Only if the driver reports that the copy has failed, discard it and start again: ${command}`;
  return { reason, message: `The storage may still be copying. ${message}. ${remedy}` };
}

function resizeError(claim: Claim): Blocker | undefined {
  const { metadata } = claim;
  const failed = resizeFailure(claim);
  return (
    failed && {
      reason: "VolumeResizeFailed",
      message: `Cannot expand PVC ${metadata.namespace}/${metadata.name}: ${failed.message}`,
    }
  );
}

function createPrepPod(clone: Clone<CloneSource>, claim: Claim): Blocker | undefined {
  const { draft, target, names } = clone;
  const parsed = workerPlacement(draft.observed, claim);
  if ("refused" in parsed) return { reason: "ErrPlacement", message: parsed.refused };
  const task: TaskPod = {
    role: POD_ROLES.prep,
    metadata: temporaryMetadata(clone, names.prep),
    args: ["--version"],
    placement: parsed.placement,
    nodeName: isOnDeletedNode(claim, draft.observed) ? undefined : pinnedNode(claim, target, draft.observed.cluster),
    attachments: [targetAttachment(claim)],
  };
  return createHelper(draft, taskPod(task, draft.observed.cluster), draft.observed);
}
