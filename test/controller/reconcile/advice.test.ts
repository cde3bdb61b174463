/**
 * A status advises deleting a PVC only if decant is still to fill it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, GROUP, LABELS, SNAPSHOT_GROUP } from "../../../controller/api/names.ts";
import { snapshotOf } from "../../../controller/plan/common/snapshots.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  cdiObject,
  claimIn,
  claimSpec,
  fromClaim,
  fromUrl,
  goldenCluster,
  resize,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { BASE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { ADVISES_DELETION } from "../../support/cluster/simulation/remedies.ts";

const POPULATED = { annotations: { [ANNOTATIONS.populatedFor]: "vm" } };
const RESTORED = claimSpec(WAITING_CSI_CLASS, {
  dataSourceRef: { apiGroup: SNAPSHOT_GROUP, kind: "VolumeSnapshot", name: "backup" },
});
const WITHOUT_VOLUME = claimSpec(CSI_CLASS, {
  dataSourceRef: { apiGroup: GROUP, kind: "VolumeImportSource", name: "gone" },
});

async function adopt(cluster, spec, metadata) {
  await cluster.api.create(ADMIN, claimIn(GOLDEN, "vm", spec, metadata));
  const annotations = { [ANNOTATIONS.allowClaimAdoption]: "true" };
  await start(cluster, fromUrl("pristine"), spec.storageClassName, { namespace: GOLDEN, annotations });
}

async function assertNoDeletionAfterEdits(cluster) {
  await cluster.settle();
  for (const size of ["512Mi", "2Gi"]) {
    await resize(cluster, vm(cluster), size);
    await cluster.settle();
    assert.notEqual(vm(cluster).status.phase, "Succeeded");
    assert.doesNotMatch(messages(cluster), ADVISES_DELETION);
  }
}

describe("a status does not advise deleting", () => {
  for (const [what, metadata] of Object.entries({ marked: POPULATED, unmarked: {} }))
    it(`a restored, ${what} PVC that waits for its VM`, async () => {
      const cluster = await goldenCluster();
      await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "backup" }, "base", undefined));
      await cluster.patch(cluster.find("StorageClass", undefined, WAITING_CSI_CLASS), { allowVolumeExpansion: true });
      await adopt(cluster, RESTORED, metadata);
      await assertNoDeletionAfterEdits(cluster);
      await cluster.api.create(ADMIN, userPod(GOLDEN, "consumer", "vm"));
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.equal(target(cluster).spec.resources.requests.storage, String(2 * 2 ** 30));
    });

  it("a finished PVC whose volume is not restored yet", async () => {
    const cluster = await goldenCluster();
    await adopt(cluster, WITHOUT_VOLUME, POPULATED);
    await assertNoDeletionAfterEdits(cluster);
    assert.match(messages(cluster), /Restore it together with its volume/);
  });

  it("such a PVC as the source of a clone", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, claimIn(GOLDEN, "source", WITHOUT_VOLUME, POPULATED));
    await start(cluster, fromClaim("source"));
    await cluster.settle();
    assert.match(messages(cluster), /Restore it together with its volume/);
    assert.doesNotMatch(messages(cluster), ADVISES_DELETION);
  });

  for (const className of [LOCAL_CLASS, CSI_CLASS])
    it(`a PVC of ${className} on a volume that may hold the finished disk`, async () => {
      const cluster = await goldenCluster();
      const volume = { capacity: { storage: "1Gi" }, persistentVolumeReclaimPolicy: "Retain" };
      await cluster.api.create(ADMIN, {
        apiVersion: "v1",
        kind: "PersistentVolume",
        metadata: { name: "old" },
        spec: volume,
      });
      const spec = { ...fromUrl("pristine"), pvc: claimSpec(className, { volumeName: "old" }) };
      await cluster.api.create(
        ADMIN,
        cdiObject("DataVolume", GOLDEN, "vm", spec, { labels: { [LABELS.restoreName]: "r" } }),
      );
      await assertNoDeletionAfterEdits(cluster);
    });
});
