/** The size at which a clone restores a snapshot, and what follows if the driver refuses that size. */
import { MIB } from "../../../../importer/contract/target-size.ts";
import { cloneTargetUid } from "../../../api/clone-objects.ts";
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim, ClaimSpec, Snapshot } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { sourceSizeOf } from "../../common/snapshot-source.ts";
import { restoreSizeOf } from "../../common/snapshots.ts";
import { classOf } from "../../common/storage-class.ts";
import type { ObservedDataVolume } from "../observed.ts";
import { countedBytes, requestedBytes, volumeSizeOf } from "../target/claim-size.ts";
import { wasProvisionedFor } from "../target/static-volumes.ts";
import { isSizeRefused, refusalOf } from "./refusal.ts";

const GIB = 1024 ** 3;

/**
 * The snapshot's size, for a volume that an existing target gets; 0 if unknown. A quota counts only the target's request,
 * and a tenant can write the snapshot's record, so a record never raises the size above that request.
 */
export function sizeWithin(snapshot: Snapshot, target: ClaimSpec): number {
  const [bytes, request] = [sourceSizeOf(snapshot), requestedBytes(target)];
  // A record may be a capacity, which the driver has rounded up from the same request.
  return Math.max(restoreSizeOf(snapshot), bytes <= roundedUp(request) ? Math.min(bytes, request) : 0);
}

/** The size to which a driver may round a request. */
export function roundedUp(request: number): number {
  const unit = request > GIB ? GIB : MIB;
  return Math.ceil(request / unit) * unit;
}

/** Whether the PVC that is cloned shows that the driver rounds the target's request up to `bytes`. */
export function showsRounding(original: Claim, target: Claim, bytes: number, lookup: Lookup): boolean {
  const [request, volume] = [requestedBytes(target.spec), lookup.volumeOf(original)];
  if (countedBytes(original) > request || bytes > volumeSizeOf(original)) return false;
  // Another class says nothing about this one. Only aligning a request to whole blocks needs no evidence.
  if (volume?.spec.storageClassName !== classOf(target)) return bytes - request < MIB;
  // A volume that existed before its PVC, as after a restore, may have any size.
  return wasProvisionedFor(original, volume) || bytes <= roundedUp(request);
}

/** The request of the restored PVC whose volume the target gets. Many drivers insist on the snapshot's size. */
export function restoreRequest(snapshot: Snapshot, { spec }: Claim): number {
  // A driver that reports no size also restores into a larger volume. That needs no expansion, and a record may be too small.
  return restoreSizeOf(snapshot) === 0 ? requestedBytes(spec) : sizeWithin(snapshot, spec);
}

/** Whether a refused restore has to be made again with the request `bytes`. */
export function hasWrongSize(restore: Claim, bytes: number, observed: ObservedDataVolume): boolean {
  // A webhook that has changed the request would do so again.
  if (annotationsOf(restore)[ANNOTATIONS.requestedSize] === String(bytes)) return false;
  const request = requestedBytes(restore.spec);
  return request < bytes
    ? refusalOf(restore, observed) !== undefined
    : request > bytes && isSizeRefused(restore, observed);
}

/** The remedy for a restore whose size the driver refuses. */
export function sizeRemedy(snapshot: Snapshot, restore: Claim, { dataVolume, name }: ObservedDataVolume): string {
  const bytes = sourceSizeOf(snapshot);
  if (bytes > requestedBytes(restore.spec)) {
    const step =
      dataVolume === undefined ? "Create it again with that size" : "Delete it to have it created with that size";
    const isTemporary = cloneTargetUid(snapshot) !== undefined;
    const risk = isTemporary ? ". If the source is gone or being deleted, that destroys the last copy of its disk" : "";
    return `PVC ${name} requests less than the snapshot's ${Math.ceil(bytes / MIB)}Mi, and has no disk yet. ${step}${risk}`;
  }
  const { metadata } = snapshot;
  const command = `kubectl annotate --overwrite -n ${metadata.namespace} volumesnapshot ${metadata.name}`;
  return `Give the capacity that kubectl get pvc showed for the snapshot's PVC, which includes a filesystem's overhead, or that PVC's request if the capacity is a whole pool's: ${command} ${ANNOTATIONS.sourceSize}=SIZE`;
}
