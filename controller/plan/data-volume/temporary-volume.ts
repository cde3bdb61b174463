/** Cleans up the volumes of temporary PVCs, which a class with the reclaim policy Retain would otherwise keep. */
import type { Claim } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";
import type { DataVolumeDraft } from "./draft.ts";
import { wasProvisionedFor } from "./target/static-volumes.ts";

/** Sets the PV's reclaim policy to Delete, unless the PV existed before the PVC or is being handed over. */
export function dropVolume(draft: DataVolumeDraft, claim: Claim): void {
  const { lookup, rejected } = draft.observed;
  const volume = lookup.get("PersistentVolume", undefined, claim.spec.volumeName ?? "");
  if (volume === undefined || rejected?.kind === "PersistentVolume") return;
  if (volume.spec.claimRef?.uid !== claim.metadata.uid || !wasProvisionedFor(claim, volume)) return;
  if (annotationsOf(volume)[ANNOTATIONS.meantFor] !== undefined) return;
  draft.patch(volume, { spec: { persistentVolumeReclaimPolicy: "Delete" } }, { checked: true });
}
