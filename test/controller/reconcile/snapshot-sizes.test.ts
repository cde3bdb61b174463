/**
 * The size of a snapshot's volume, as its clone's PVC requests it and as it is restored.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { sourceSizeOf } from "../../../controller/plan/common/snapshot-source.ts";
import { capacityOf, requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { DRIVERS } from "../../support/cluster/drivers.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { GOLDEN, PVC, TEAM, cdiObject, claimSpec, sizePatch } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, outcome, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import {
  DONE,
  GIB,
  OWN,
  annotateAsAdvised,
  clusterWith,
  created,
  onAway,
  startWithStorage,
  strategyOf,
  takeSnapshot,
} from "../../support/cluster/simulation/two-nodes.ts";

const { sourceSize, advisedRestoreSize, sourceVolumeMode } = ANNOTATIONS;
const USED = { ...DRIVERS.reportsUsedBytes, ...DRIVERS.checksSize };
const REFUSED = ["ProvisioningFailed", undefined];

const own = (cluster) => cluster.find("VolumeSnapshot", GOLDEN, "own");
const sizes = (cluster) => [requestedBytes(target(cluster).spec), capacityOf(target(cluster))];

async function withSnapshot(driver, annotations = {}) {
  const cluster = await clusterWith(driver);
  await takeSnapshot(cluster);
  await cluster.annotate(own(cluster), annotations);
  return cluster;
}

async function firstRestore(cluster) {
  const restore = () =>
    cluster.all(PVC).find(({ metadata, spec }) => metadata.name.startsWith("tmp-") && spec.dataSourceRef);
  await cluster.run(200, restore);
  return requestedBytes(restore().spec);
}

describe("a snapshot's size", () => {
  for (const [annotations, bytes] of [
    [{}, 4096],
    [{ [sourceSize]: "20Gi" }, 20 * GIB],
    [{ [sourceSize]: "1073741824" }, GIB],
    [{ [sourceSize]: "1Ki" }, 4096],
    [{ [advisedRestoreSize]: "2Gi" }, 2 * GIB],
    [{ [advisedRestoreSize]: "2Gi", [sourceSize]: "1Gi" }, GIB],
    [{ [advisedRestoreSize]: "64Mi", [sourceVolumeMode]: "Filesystem" }, 71_135_396],
    [{ [advisedRestoreSize]: "4Ki", [sourceVolumeMode]: "Filesystem" }, 4096],
    ...["SIZE", "-1Gi", "", "8Ei"].map((text) => [{ [sourceSize]: text }, 4096] as const),
  ] as const)
    it(`is ${bytes} with the annotations ${JSON.stringify(annotations)}`, () => {
      assert.equal(sourceSizeOf({ metadata: { annotations }, status: { restoreSize: "4Ki" } }), bytes);
    });
});

describe("a new clone of a snapshot with a recorded size", () => {
  for (const field of ["pvc", "storage"])
    for (const record of [sourceSize, advisedRestoreSize])
      it(`raises a smaller spec.${field} to ${record}, so that a quota counts it`, async () => {
        const cluster = await withSnapshot(USED, { [record]: "1Gi" });
        cluster.api.claimQuotas.set(TEAM, GIB / 2);
        const spec = { ...OWN, [field]: claimSpec(CSI_CLASS, sizePatch("100Mi")) };
        await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec));
        assert.deepEqual(await outcome(cluster), ["ErrExceededQuota", undefined]);
        assert.match(messages(cluster), /quota.* raised to 1024Mi to hold the source, VolumeSnapshot golden\/own/);
        cluster.api.claimQuotas.clear();
        assert.deepEqual([await outcome(cluster), sizes(cluster)], [DONE, [GIB, GIB]]);
      });

  for (const size of ["100Mi", "973Mi"])
    it(`is raised from ${size} by the overhead too if it copies a block volume to a filesystem`, async () => {
      const cluster = await withSnapshot(USED, { [sourceSize]: "1Gi", [sourceVolumeMode]: "Block" });
      await startWithStorage(cluster, OWN, { volumeMode: "Filesystem", ...sizePatch(size) });
      assert.deepEqual([await outcome(cluster), requestedBytes(target(cluster).spec)], [DONE, Math.ceil(1.06 * GIB)]);
    });

  it("keeps its request if it copies only the disk out of a filesystem", async () => {
    const cluster = await withSnapshot(USED, { [sourceSize]: "2Gi" });
    const content = cluster.find(
      "VolumeSnapshotContent",
      undefined,
      own(cluster).status.boundVolumeSnapshotContentName,
    );
    await cluster.patch(content, { spec: { sourceVolumeMode: "Filesystem" } });
    await startWithStorage(cluster, OWN, {});
    assert.deepEqual([await outcome(cluster), sizes(cluster)], [DONE, [GIB, GIB]]);
  });

  for (const [title, className, expands, bytes, strategy] of [
    ["the record for a copy", LOCAL_CLASS, false, GIB, "copy"],
    ["its own size, since a record may be too small", CSI_CLASS, true, 2 * GIB, "snapshot"],
    ["its own size if that saves a copy", CSI_CLASS, false, 2 * GIB, "snapshot"],
  ])
    it(`restores ${title}, on a driver that reports no size`, async () => {
      const cluster = await withSnapshot(DRIVERS.reportsNoSize, { [sourceSize]: "1Gi" });
      await cluster.patch(cluster.find("StorageClass", undefined, CSI_CLASS), { allowVolumeExpansion: expands });
      const spec = { ...OWN, pvc: claimSpec(className, sizePatch("2Gi")) };
      await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "vm", spec, { annotations: IMMEDIATE }));
      assert.equal(await firstRestore(cluster), bytes);
      assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, strategy]);
    });
});

describe("an existing PVC that is smaller than the record", () => {
  for (const driver of [{}, DRIVERS.reportsNoSize])
    for (const strategy of ["snapshot", "copy"])
      for (const request of [{}, { resources: {} }])
        it(`gets no more than it requests: ${JSON.stringify([driver, strategy, request])}`, async () => {
          const cluster = await withSnapshot(driver, { [sourceSize]: "1Gi" });
          await startWithStorage(cluster, OWN, { storageClassName: WAITING_CSI_CLASS, ...request });
          await cluster.settle();
          await cluster.annotate(own(cluster), { [sourceSize]: "5Gi" });
          if (strategy === "copy") await cluster.annotate(target(cluster), { [ANNOTATIONS.cloneType]: strategy });
          await cluster.annotate(vm(cluster), IMMEDIATE);
          assert.deepEqual([await outcome(cluster), sizes(cluster)], [DONE, [GIB, GIB]]);
        });
});

describe("a restore that the driver refuses as OutOfRange", () => {
  async function refused(className, size) {
    const cluster = await withSnapshot({ ...USED, ...DRIVERS.local });
    for (const one of cluster.all("StorageClass")) await cluster.patch(one, { allowVolumeExpansion: true });
    const spec = { ...OWN, storage: claimSpec(className, size) };
    await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec, { annotations: onAway }));
    assert.deepEqual(await outcome(cluster), REFUSED);
    return cluster;
  }

  for (const [className, strategy] of [
    [CSI_CLASS, "snapshot"],
    [WAITING_CSI_CLASS, "snapshot"],
    [LOCAL_CLASS, "copy"],
  ])
    it(`is made again at the advised annotation's size, in class ${className}`, async () => {
      const cluster = await refused(className, {});
      await annotateAsAdvised(cluster, "SIZE", "500Mi");
      assert.deepEqual(await outcome(cluster), REFUSED);
      await annotateAsAdvised(cluster, "SIZE", "1Gi");
      assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, strategy]);
      assert.equal(created(cluster, `${PVC} tmp-${strategy === "copy" ? "source" : "pvc"}`).length, 3);
    });

  for (const className of [CSI_CLASS, LOCAL_CLASS])
    it(`is not made again in class ${className} because a webhook has enlarged it`, async () => {
      const cluster = await withSnapshot({});
      const isRestore = ({ spec }) => spec.dataSourceRef?.kind === "VolumeSnapshot";
      cluster.api.mutateClaim = (claim) => (isRestore(claim) ? applyPatch(claim, { spec: sizePatch("2Gi") }) : claim);
      cluster.model.provisioningError = (claim) =>
        isRestore(claim) ? "rpc error: code = OutOfRange desc = large" : undefined;
      const spec = { ...OWN, storage: claimSpec(className) };
      await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec, { annotations: onAway }));
      assert.deepEqual(await outcome(cluster), REFUSED);
      assert.ok(!cluster.writes.some((one) => one.startsWith(`delete ${PVC} tmp-`)));
    });

  it("is made again at the PVC's request if the given size is that request rounded up", async () => {
    const cluster = await refused(CSI_CLASS, sizePatch("1536Mi"));
    await annotateAsAdvised(cluster, "SIZE", "2Gi");
    assert.deepEqual([await outcome(cluster), sizes(cluster)], [DONE, [1.5 * GIB, 1.5 * GIB]]);
  });

  it("asks for a new PVC if the given size exceeds its request", async () => {
    const cluster = await refused(CSI_CLASS, { resources: {} });
    await annotateAsAdvised(cluster, "SIZE", "1Gi");
    assert.deepEqual(await outcome(cluster), REFUSED);
    assert.match(messages(cluster), /PVC vm requests less than the snapshot's 1024Mi.* Delete it/);
    cluster.model.remove(target(cluster));
    assert.deepEqual([await outcome(cluster), sizes(cluster)], [DONE, [GIB, GIB]]);
  });

  for (const className of [CSI_CLASS, LOCAL_CLASS])
    it(`stays in class ${className} while it holds a deleted snapshot, and advises nothing`, async () => {
      const cluster = await refused(className, {});
      cluster.model.step = () => false;
      const annotations = { [sourceSize]: "1Gi", [ANNOTATIONS.restoreClass]: WAITING_CSI_CLASS };
      await cluster.patch(own(cluster), {
        metadata: { annotations, deletionTimestamp: cluster.model.now.toISOString() },
      });
      await cluster.settle(3);
      assert.ok(!cluster.writes.some((one) => one.startsWith(`delete ${PVC} tmp-`)));
      assert.match(messages(cluster), /is being deleted, .* may destroy the last copy/);
      assert.doesNotMatch(messages(cluster), /kubectl/);
    });
});
