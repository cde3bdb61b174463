/**
 * The PV that a provisioner creates for a PVC: pre-bound to it, with reclaim policy Delete.
 */
import type { Claim, Volume } from "../../../controller/api/kube.ts";

export function provisionedVolume({ kind, metadata: { namespace, name, uid = "" }, spec }: Claim): Volume {
  const { storageClassName, accessModes, volumeMode, resources } = spec;
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: `pvc-${uid}` },
    spec: {
      capacity: resources?.requests,
      accessModes,
      storageClassName,
      volumeMode,
      persistentVolumeReclaimPolicy: "Delete",
      claimRef: { apiVersion: "v1", kind, namespace, name, uid },
    },
  } as Volume;
}
