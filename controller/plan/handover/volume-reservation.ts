/**
 * What keeps a filled volume safe between its prime and its target: the policy Retain, and two annotations that say what the
 * policy was and whom the volume is meant for. They are set in one patch before the volume changes hands, and taken away in
 * one when it has arrived. In between, whoever deletes the prime, the target or the controller loses nothing: the volume is
 * found by its reservation.
 *
 * Only who may change volumes can create or remove a reservation: administrators, and this controller.
 */
import type { ObjectMeta, Volume } from "../../api/kube.ts";
import type { MergePatch } from "../../api/merge-patch.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import { annotationsOf } from "../draft.ts";

const POLICIES: readonly (string | undefined)[] = ["Retain", "Delete", "Recycle"];

/** @param promised all volumes that are meant for a claim of the target's name */
export function reservedVolume(target: ObjectMeta, promised: readonly Volume[]): Volume | undefined {
  return promised.find((volume) => isMeantFor(volume, target));
}

export function isMeantFor(volume: Volume, target: ObjectMeta): boolean {
  return target.uid !== undefined && annotationsOf(volume)[ANNOTATIONS.meantFor] === reservationFor(target);
}

export function reserveVolume(volume: Volume, target: ObjectMeta): MergePatch {
  return {
    metadata: {
      annotations: {
        // An API server sets Retain where nobody says anything.
        [ANNOTATIONS.originalReclaimPolicy]: volume.spec.persistentVolumeReclaimPolicy ?? "Retain",
        [ANNOTATIONS.meantFor]: reservationFor(target),
      },
    },
    spec: { persistentVolumeReclaimPolicy: "Retain" },
  };
}

/** Gives the volume back to its policy: if no claim wants it any more, that may be its end. */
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
