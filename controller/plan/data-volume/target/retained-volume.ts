/**
 * Keeps a worker from overwriting a PV with the reclaim policy Retain. A PVC that is restored from a backup taken
 * during its import still asks for that import. But it may bind its old PV, whose disk may since have been finished and
 * used by a VM.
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
 * Why no worker may write the target: it may be bound to a retained PV that holds a finished disk. The user allows
 * overwriting by setting the retry annotation to the PVC's UID, so a copy of that annotation on another PVC has no
 * effect.
 */
export function checkRetainedVolume(observed: ObservedDataVolume): Blocker | undefined {
  const { target } = observed;
  if (target === undefined || fillPath(target) !== "in-place" || !mayFill(target, observed)) return undefined;
  const needsNoWorker = operationOf(target) === "import" && isBlankDevice(target) && target.status?.phase === "Bound";
  if (needsNoWorker || !mayHoldRetainedDisk(target, observed)) return undefined;
  const { name, uid } = target.metadata;
  return {
    reason: "ErrClaimNotFilled",
    message:
      `PVC ${name} is marked as unfinished, but a retained volume may hold its finished disk. Annotate the PVC with ` +
      `${ANNOTATIONS.populatedFor}=${name} to keep what the volume holds, or with ${ANNOTATIONS.retry}=${uid} to overwrite it and lose that data`,
  };
}

export function mayHoldRetainedDisk(target: Claim, observed: ObservedDataVolume): boolean {
  if (annotationsOf(target)[ANNOTATIONS.retry] === target.metadata.uid) return false;
  return mayBeRestored(target, observed) && mayGetRetainedVolume(target, observed);
}

/**
 * Whether the PVC may come from a backup. That includes a new PVC of a restored DataVolume, since the PVC inherits the
 * label that Velero puts on restored objects.
 */
export function mayBeRestored(target: Claim, { dataVolume }: Pick<ObservedDataVolume, "dataVolume">): boolean {
  const { [ANNOTATIONS.createdForDataVolume]: madeFor, [ANNOTATIONS.takenOver]: takenOver } = annotationsOf(target);
  if ((takenOver ?? target.metadata.labels?.[LABELS.restoreName]) !== undefined) return true;
  return madeFor !== undefined && madeFor !== dataVolume?.metadata.uid;
}

/**
 * Whether the PVC is or may become bound to a PV with the policy Retain. Even a new PV counts, since administrators
 * create new PV objects for existing data.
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
