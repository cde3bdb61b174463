/**
 * Decides the reclaim policy of the PVs whose PVCs decant deletes. Deleting their storage takes positive evidence: a
 * storage class may give several PVs one directory, or nested ones, and its provisioner removes a directory recursively.
 */
import path from "node:path";
import { cloneObjectNames, cloneTargetUid } from "../../api/clone-objects.ts";
import type { Claim, Volume } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS, NO_PROVISIONER } from "../../api/names.ts";
import { isControlledBy } from "../../api/ownership.ts";
import { findClass } from "../common/storage-class.ts";
import { claimToFill } from "./claim-to-fill.ts";
import type { DataVolumeDraft } from "./draft.ts";
import { retainVolume } from "./handover/volume-reservation.ts";
import type { ObservedDataVolume } from "./observed.ts";
import { wasProvisionedFor } from "./target/static-volumes.ts";
import { isScratchOf } from "./worker/plan-scratch.ts";

/** The volume attribute in which a CSI driver names a volume's directory. The NFS and SMB drivers ignore its case. */
const DIRECTORY_ATTRIBUTE = /^sub(?:dir|path)$/i;

/**
 * Retains each temporary volume that may share its storage. Anybody can cause its PVC's deletion at any time, so this
 * comes before all other actions.
 * @returns false if the plan must stop
 */
export function protectTemporaryVolumes(draft: DataVolumeDraft): boolean {
  const { target, scratch, cloneObjects } = draft.observed;
  const filled = claimToFill(draft.observed);
  const claims = new Set(cloneObjects.filter((one): one is Claim => one.kind === "PersistentVolumeClaim"));
  if (filled !== undefined && filled !== target) claims.add(filled);
  if (filled !== undefined && scratch !== undefined && isScratchOf(scratch, filled)) claims.add(scratch);
  return [...claims].every((claim) => protectVolume(draft, claim));
}

/**
 * Sets the reclaim policy to Retain if the PV may share its storage. A handover restores the policy of a prime's PV.
 * @returns false if the API server rejects that, so that the PVC must not be deleted
 */
export function protectVolume(draft: DataVolumeDraft, claim: Claim): boolean {
  const { dataVolume, target, rejected } = draft.observed;
  const volume = provisionedVolume(draft.observed, claim);
  if (volume === undefined || hasOwnStorage(volume, claim, draft.observed)) return true;
  const { name } = volume.metadata;
  const cause = `Volume ${name} of PVC ${claim.metadata.name} may share its directory with a disk`;
  if (rejected?.kind === volume.kind && rejected.name === name) {
    if (volume.spec.persistentVolumeReclaimPolicy === "Retain") return true;
    const message = `${cause}, and its reclaim policy cannot be set to Retain: ${rejected.message}`;
    draft.problem("ErrChangeRefused", message, { condition: "Running" });
    return false;
  }
  draft.patch(volume, retainVolume(volume), { checked: true });
  if (annotationsOf(volume)[ANNOTATIONS.originalReclaimPolicy] === undefined) {
    const message = `${cause}, so it is retained. If it is left Released, delete the PV without changing its reclaim policy`;
    draft.event(dataVolume ?? target ?? claim, "Warning", "TemporaryVolumeRetained", message);
  }
  return true;
}

/** Keeps a class with the policy Retain from leaving behind scratch space, or a snapshot restored for a clone. */
export function dropDisposableVolumes(draft: DataVolumeDraft): void {
  const { scratch, worker, cloneObjects } = draft.observed;
  if (scratch !== undefined && worker !== undefined && isControlledBy(scratch, worker)) dropVolume(draft, scratch);
  for (const object of cloneObjects) {
    const { restored } = cloneObjectNames(cloneTargetUid(object) ?? "");
    if (object.kind === "PersistentVolumeClaim" && object.metadata.name === restored)
      dropVolume(draft, object as Claim);
  }
}

/** Sets the reclaim policy to Delete if the PV's storage is its own. */
export function dropVolume(draft: DataVolumeDraft, claim: Claim): void {
  const volume = provisionedVolume(draft.observed, claim);
  if (volume === undefined || draft.observed.rejected?.kind === volume.kind) return;
  if (hasOwnStorage(volume, claim, draft.observed))
    draft.patch(volume, { spec: { persistentVolumeReclaimPolicy: "Delete" } }, { checked: true });
}

/** The PV that was provisioned for the PVC, even before the two are bound, unless it is being handed over. */
function provisionedVolume({ lookup, cluster }: ObservedDataVolume, claim: Claim): Volume | undefined {
  const volume = lookup.volumeOf(claim);
  if (volume === undefined || annotationsOf(volume)[ANNOTATIONS.meantFor] !== undefined) return undefined;
  // The local static provisioner annotates its PVs too, and relies on their policy to wipe and offer them again.
  if (findClass(cluster, claim.spec.storageClassName)?.provisioner === NO_PROVISIONER) return undefined;
  const bound = { ...claim, spec: { ...claim.spec, volumeName: volume.metadata.name } };
  return wasProvisionedFor(bound, volume) ? volume : undefined;
}

/** Whether deleting the PV's storage can delete nothing else. */
function hasOwnStorage(volume: Volume, claim: Claim, { name: targetName, lookup }: ObservedDataVolume): boolean {
  const directory = directoryOf(volume);
  const { name, uid } = claim.metadata;
  if (directory === undefined || [volume.metadata.name, uid].some((id) => id && directory.includes(id))) return true;
  // A PVC's name is not unique: a target's successor has it too, and so may another PVC, earlier or in another namespace.
  if (name === targetName || !directory.includes(name)) return false;
  return ![...lookup.allVolumes()].some((other) => other !== volume && directoryOf(other)?.startsWith(directory));
}

/** The normalized path, ending in a slash, of a PV that is a directory. */
function directoryOf({ spec: { hostPath, local, nfs, csi } }: Volume): string | undefined {
  const attribute = Object.entries(csi?.volumeAttributes ?? {}).find(([key]) => DIRECTORY_ATTRIBUTE.test(key));
  const directory = (hostPath ?? local ?? nfs)?.path ?? attribute?.[1];
  return directory === undefined ? undefined : path.posix.join("/", directory, "/");
}
