/**
 * Keeps a worker from overwriting a retained volume. A backup taken during an import restores a PVC that still asks for
 * that import. The retained volume is not rolled back, and may since have been finished and used.
 */
import type { Blocker } from "../../../api/clone-source.ts";
import type { Claim, Volume } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS, LABELS, NO_PROVISIONER } from "../../../api/names.ts";
import { operationOf } from "../../common/claim-state.ts";
import { isBlankDevice } from "../../common/pod/worker-request.ts";
import { findClass } from "../../common/storage-class.ts";
import { fillPath } from "../claim-to-fill.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { mayFill } from "../worker/start-worker.ts";
import { bindableVolumes } from "./static-volumes.ts";

/**
 * Why no worker may write the target now. The user allows overwriting with an annotation that holds the PVC's UID, so
 * the annotation has no effect when it is copied to another PVC.
 */
export function checkRetainedVolume(observed: ObservedDataVolume): Blocker | undefined {
  const { target } = observed;
  if (target === undefined || fillPath(target) !== "in-place" || !mayFill(target, observed)) return undefined;
  const needsNoWorker = operationOf(target) === "import" && isBlankDevice(target) && target.status?.phase === "Bound";
  if (needsNoWorker) return undefined;
  const { name, uid } = target.metadata;
  if (annotationsOf(target)[ANNOTATIONS.retry] === uid) return undefined;
  if (!mayBeRestored(target, observed) || !mayGetRetainedVolume(target, observed)) return undefined;
  return {
    reason: "ErrClaimNotFilled",
    message:
      `PVC ${name} is marked as unfinished, but a retained volume may hold its finished disk. Annotate the PVC with ` +
      `${ANNOTATIONS.populatedFor}=${name} to keep what the volume holds, or with ${ANNOTATIONS.retry}=${uid} to overwrite it and lose that data`,
  };
}

/**
 * Whether the PVC may come from a backup. A PVC that a restored DataVolume creates counts, as it inherits Velero's
 * label.
 */
function mayBeRestored(target: Claim, { dataVolume }: ObservedDataVolume): boolean {
  const { [ANNOTATIONS.createdForDataVolume]: madeFor, [ANNOTATIONS.takenOver]: takenOver } = annotationsOf(target);
  if ((takenOver ?? target.metadata.labels?.[LABELS.restoreName]) !== undefined) return true;
  return madeFor !== undefined && madeFor !== dataVolume?.metadata.uid;
}

/**
 * Whether the PVC is or may become bound to a retained PV. The PV's age is ignored, since administrators create new PVs
 * for old data.
 */
function mayGetRetainedVolume({ metadata, spec }: Claim, { volume, cluster }: ObservedDataVolume): boolean {
  const isRetained = (one: Volume | undefined): boolean =>
    (one?.spec.persistentVolumeReclaimPolicy ?? "Retain") === "Retain";
  // Provisioners name a new volume after its PVC's UID, so a volume with such a name holds no earlier data.
  if (spec.volumeName) return !spec.volumeName.endsWith(`-${metadata.uid}`) && isRetained(volume);
  // The PVC is unbound. The worker would be its first consumer, and could get it bound to a retained PV.
  const className = spec.storageClassName ?? "";
  if ((findClass(cluster, className)?.provisioner ?? NO_PROVISIONER) === NO_PROVISIONER) return true;
  return bindableVolumes(cluster, metadata.namespace ?? "", metadata.name, spec).some(isRetained);
}
