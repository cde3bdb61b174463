import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NO_PROVISIONER } from "../../../../controller/api/names.ts";
import { ClusterCache } from "../../../../controller/kube/cache.ts";
import { DataVolumeDraft } from "../../../../controller/plan/data-volume/draft.ts";
import { dropVolume, protectVolume } from "../../../../controller/plan/data-volume/temporary-volume.ts";
import { storageClass } from "../../../support/cluster/objects.ts";

/** The policies that a scratch PV gets, which has none so far and is not bound yet. */
function policiesFor(source, provisioner = "example.org/directories") {
  const creationTimestamp = "2026-09-01T12:00:00Z";
  const claimRef = { namespace: "team", name: "vm-scratch", uid: "5678" };
  const claim = { metadata: { ...claimRef, creationTimestamp }, spec: { storageClassName: "tested" } };
  const annotations = { "pv.kubernetes.io/provisioned-by": provisioner };
  const metadata = { name: "pv-1234", uid: "1", creationTimestamp, annotations };
  const lookup = new ClusterCache();
  lookup.apply({ apiVersion: "v1", kind: "PersistentVolume", metadata, spec: { claimRef, ...source } });
  const cluster = { storageClasses: [storageClass({ name: "tested", provisioner })] };
  const draft = new DataVolumeDraft({ name: "vm", lookup, cluster });
  protectVolume(draft, claim);
  dropVolume(draft, claim);
  return draft.actions.flatMap(({ patch }) => patch?.spec.persistentVolumeReclaimPolicy ?? []);
}

const csi = (volumeAttributes) => ({ csi: { volumeHandle: "server#share#team#pv-1234#", volumeAttributes } });

describe("the reclaim policy of a scratch volume", () => {
  for (const [source, policy] of [
    [{ hostPath: { path: "/opt/local-path-provisioner/pv-1234_team_vm-scratch" } }, "Delete"],
    [{ hostPath: { path: "/data/pv-1234/../team" } }, "Retain"],
    [{ local: { path: "/data/5678" } }, "Delete"],
    [{ local: { path: "/data/team" } }, "Retain"],
    [{ nfs: { path: "/export/team/vm-scratch" } }, "Delete"],
    [{ nfs: { path: "/export/team/vm" } }, "Retain"],
    [csi({ pool: "rbd" }), "Delete"],
    [csi({ subdir: "pv-1234" }), "Delete"],
    [csi({ subDir: "team", "csi.storage.k8s.io/pv/name": "pv-1234" }), "Retain"],
    [csi({ subPath: "" }), "Retain"],
  ] as const) {
    it(`is ${policy} for ${JSON.stringify(source)}`, () => assert.deepEqual(policiesFor(source), [policy]));
  }

  it("stays for a static volume that was created after its PVC", () => {
    assert.deepEqual(policiesFor({ local: { path: "/mnt/disks/a" } }, NO_PROVISIONER), []);
  });
});
