/**
 * Protects a filled PV during the handover by reserving it: its reclaim policy becomes Retain, and two annotations
 * record the original policy and the target. One patch sets all this with the rebind, and another undoes it
 * afterwards. Deleting the prime, the target or the controller in between loses nothing, since the PV is found by its
 * reservation. Only administrators and the controller may change PVs, so tenants cannot forge a reservation.
 */
import type { ObjectMeta, StringMap, Volume } from "../../../api/kube.ts";
import type { MergePatch } from "../../../api/merge-patch.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";

const POLICIES: readonly (string | undefined)[] = ["Retain", "Delete", "Recycle"];

/** @param reserved all PVs that are reserved for a PVC of the target's name */
export function reservedVolume(target: ObjectMeta, reserved: readonly Volume[]): Volume | undefined {
  return reserved.find((volume) => isReservedFor(volume, target));
}

export function isReservedFor(volume: Volume, target: ObjectMeta): boolean {
  return target.uid !== undefined && annotationsOf(volume)[ANNOTATIONS.meantFor] === reservationFor(target);
}

export function reserveVolume(volume: Volume, target: ObjectMeta): MergePatch {
  return retainVolume(volume, { [ANNOTATIONS.meantFor]: reservationFor(target) });
}

/** Sets the reclaim policy to Retain, and records the original policy unless it is recorded already. */
export function retainVolume(volume: Volume, annotations: StringMap = {}): MergePatch {
  const { originalReclaimPolicy } = ANNOTATIONS;
  // Retain is the API server's default.
  const original =
    annotationsOf(volume)[originalReclaimPolicy] ?? volume.spec.persistentVolumeReclaimPolicy ?? "Retain";
  return {
    metadata: { annotations: { [originalReclaimPolicy]: original, ...annotations } },
    spec: { persistentVolumeReclaimPolicy: "Retain" },
  };
}

/** Restores the reclaim policy, which may delete the PV if no PVC is bound to it. */
export function endReservation(volume: Volume): MergePatch {
  const original = annotationsOf(volume)[ANNOTATIONS.originalReclaimPolicy];
  return {
    metadata: { annotations: { [ANNOTATIONS.originalReclaimPolicy]: null, [ANNOTATIONS.meantFor]: null } },
    ...(POLICIES.includes(original) ? { spec: { persistentVolumeReclaimPolicy: original } } : {}),
  };
}

function reservationFor({ namespace, name, uid }: ObjectMeta): string {
  return `${namespace}/${name}/${uid}`;
}
