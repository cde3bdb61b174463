/**
 * Clones, sizes and placement on two nodes, with drivers that behave as real ones do.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { findCondition } from "../../../controller/plan/common/condition-times.ts";
import { capacityOf, requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { DRIVERS } from "../../support/cluster/drivers.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  cdiObject,
  claimSpec,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
  importOf,
  resize,
} from "../../support/cluster/simulation/objects.ts";
import { messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import {
  AWAY,
  DONE,
  GIB,
  HOME,
  OWN,
  annotateAsAdvised,
  clusterWith,
  created,
  deleteDisk,
  goldenContent,
  onAway,
  startWithStorage,
  strategyOf,
  takeSnapshot,
} from "../../support/cluster/simulation/two-nodes.ts";

describe("a driver that restores only on the source's node", () => {
  const local = { ...DRIVERS.restoresLocally, ...DRIVERS.selectsNode };

  for (const className of [WAITING_CSI_CLASS, CSI_CLASS, STRATEGY_CLASSES["csi-clone"]])
    for (const isTainted of [false, true])
      it(`falls back to a copy of a PVC in class ${className}${isTainted ? ", from a tainted node" : ""}`, async () => {
        const cluster = await clusterWith(local);
        cluster.model.isSecondNodeTainted = isTainted;
        await start(cluster, fromClaim("disk"), className, { annotations: onAway });
        assert.deepEqual(await outcome(cluster), DONE);
        assert.equal(strategyOf(cluster), "copy");
        assert.match(cluster.events.join("\n"), /^Warning SourceNotReachable PersistentVolumeClaim/m);
        assert.ok(created(cluster, `${PVC} tmp-source`).length <= 1, "the snapshot was restored on a wrong node");
      });

  it("copies a cron's snapshot, whose PVC is gone", async () => {
    const cluster = await clusterWith(local);
    assert.equal(cluster.find(PVC, GOLDEN, importOf(1)), undefined);
    await start(cluster, fromDataSource("os"), WAITING_CSI_CLASS, { annotations: onAway });
    assert.deepEqual(await outcome(cluster), ["Succeeded", goldenContent(cluster)]);
  });

  it("moves a copy's restore to the source's node once the driver has refused it", async () => {
    const cluster = await clusterWith(local);
    await takeSnapshot(cluster);
    await start(cluster, OWN, LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), DONE);
    assert.equal(created(cluster, `${PVC} tmp-source`).length, 2);
  });

  it("lets the scheduler prefer the source's node, which needs no second attempt", async () => {
    const cluster = await clusterWith(local);
    await takeSnapshot(cluster);
    await cluster.annotate(cluster.find("VolumeSnapshot", GOLDEN, "own"), {
      [ANNOTATIONS.restoreClass]: WAITING_CSI_CLASS,
    });
    await start(cluster, OWN, LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), DONE);
    assert.equal(created(cluster, `${PVC} tmp-source`).length, 1);
  });

  it("takes the node of a user's snapshot from its content", async () => {
    const cluster = await clusterWith(local);
    await takeSnapshot(cluster);
    await deleteDisk(cluster);
    const content = cluster.find("VolumeSnapshot", GOLDEN, "own").status.boundVolumeSnapshotContentName;
    await cluster.patch(cluster.find("VolumeSnapshotContent", undefined, content), {
      metadata: { labels: { [LABELS.snapshotNode]: HOME } },
    });
    await start(cluster, OWN, WAITING_CSI_CLASS, { annotations: onAway });
    assert.deepEqual(await outcome(cluster), DONE);
  });

  it("names remedies that work if nothing says where a snapshot is", async () => {
    const cluster = await clusterWith(local);
    await takeSnapshot(cluster);
    await deleteDisk(cluster);
    await start(cluster, OWN, WAITING_CSI_CLASS, { annotations: onAway });
    assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
    await annotateAsAdvised(cluster);
    assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
    await annotateAsAdvised(cluster, "NODE", HOME);
    assert.deepEqual(await outcome(cluster), DONE);
  });

  it("keeps the temporary snapshot of a source that was deleted meanwhile", async () => {
    const cluster = await clusterWith(local);
    await start(cluster, fromClaim("disk"), WAITING_CSI_CLASS, { annotations: onAway });
    await cluster.run(200, () => created(cluster, `${PVC} tmp-pvc`).length > 0);
    cluster.model.remove(vm(cluster, "disk"));
    assert.deepEqual(await outcome(cluster), DONE);
  });

  it("keeps a refused restore while it holds a deleted snapshot", async () => {
    const cluster = await clusterWith(local);
    await takeSnapshot(cluster);
    await start(cluster, OWN, LOCAL_CLASS);
    await cluster.run(200, () => cluster.all("Event").length > 0);
    const deletionTimestamp = cluster.model.now.toISOString();
    const snapshot = cluster.find("VolumeSnapshot", GOLDEN, "own");
    cluster.model.step = () => false;
    await cluster.patch(snapshot, { metadata: { deletionTimestamp } });
    await cluster.settle(3);
    assert.ok(!cluster.writes.some((one) => one.startsWith(`delete ${PVC} tmp-source`)));
  });
});

describe("a driver that restores anywhere", () => {
  it("clones onto another node without a copy", async () => {
    const cluster = await clusterWith(DRIVERS.local);
    await start(cluster, fromClaim("disk"), WAITING_CSI_CLASS, { annotations: onAway });
    assert.deepEqual(await outcome(cluster), DONE);
    assert.equal(strategyOf(cluster), "snapshot");
  });

  for (const code of ["DeadlineExceeded", "Aborted"])
    it(`is given time after the error ${code}`, async () => {
      const cluster = await clusterWith(DRIVERS.local);
      cluster.model.minVolumeSize = Infinity;
      await start(cluster, fromClaim("disk"), WAITING_CSI_CLASS, { annotations: onAway });
      await cluster.settle(2);
      const involvedObject = cluster.all(PVC).find(({ metadata }) => metadata.name.startsWith("tmp-")).metadata;
      const event = { type: "Warning", reason: "ProvisioningFailed", message: `rpc error: code = ${code}` };
      const metadata = { namespace: GOLDEN, name: "slow" };
      await cluster.api.create(ADMIN, { apiVersion: "v1", kind: "Event", metadata, involvedObject, ...event });
      cluster.skipTime(300_000);
      assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
      cluster.model.minVolumeSize = 0;
      assert.deepEqual(await outcome(cluster), DONE);
      assert.equal(strategyOf(cluster), "snapshot");
    });
});

describe("a temporary snapshot that fails", () => {
  async function failing() {
    const cluster = await clusterWith(DRIVERS.local);
    await start(cluster, fromClaim("disk"));
    await cluster.run(200, () => created(cluster, "VolumeSnapshotContent").length > 1);
    const snapshot = cluster.all("VolumeSnapshot").find(({ metadata }) => metadata.name.startsWith("tmp-"));
    await cluster.patch(snapshot, { status: { readyToUse: false, error: { message: "another pool" } } });
    assert.deepEqual(await outcome(cluster), ["SnapshotNotReady", undefined]);
    return { cluster, snapshot };
  }

  it("names a command that copies the source instead", async () => {
    const { cluster } = await failing();
    await annotateAsAdvised(cluster);
    assert.deepEqual(await outcome(cluster), DONE);
  });

  it("stays despite that command if its source is being deleted", async () => {
    const { cluster, snapshot } = await failing();
    const step = cluster.model.step.bind(cluster.model);
    cluster.model.step = () => false;
    const deletionTimestamp = cluster.model.now.toISOString();
    await cluster.patch(cluster.find(PVC, GOLDEN, "disk"), { metadata: { deletionTimestamp } });
    await annotateAsAdvised(cluster);
    await cluster.settle(3);
    await cluster.patch(snapshot, { status: { readyToUse: true, error: null } });
    cluster.model.step = step;
    assert.deepEqual(await outcome(cluster), DONE);
  });
});

describe("a driver with its own label for a node", () => {
  it("has a source on a tainted node copied", async () => {
    const cluster = await clusterWith(DRIVERS.local);
    cluster.model.isSecondNodeTainted = true;
    await start(cluster, fromClaim("disk"), LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), DONE);
  });

  for (const suffix of ["source-pod", "size-detection-"])
    it(`replaces a ${suffix} pod that an earlier release left without tolerations`, async () => {
      const cluster = await clusterWith(DRIVERS.local);
      cluster.model.isSecondNodeTainted = true;
      await cluster.patch(cluster.find(PVC, GOLDEN, "disk"), { spec: { volumeMode: "Filesystem" } });
      await startWithStorage(cluster, fromClaim("disk"), suffix === "source-pod" ? {} : { resources: {} });
      const pod = () => cluster.all("Pod").find(({ metadata }) => metadata.name.includes(suffix));
      const step = cluster.model.step.bind(cluster.model);
      cluster.model.step = (first) => pod() === undefined && step(first);
      await cluster.run(200, pod);
      const { uid } = pod().metadata;
      await cluster.patch(pod(), {
        metadata: { annotations: { [ANNOTATIONS.placementHash]: null } },
        spec: { tolerations: null },
      });
      cluster.model.step = step;
      cluster.model.kubeletError = () => ["FailedMount", "kept from starting"];
      await cluster.settle(5);
      assert.deepEqual([pod().metadata.uid === uid, pod().spec.nodeName], [false, HOME]);
    });

  it("gives a pod no tolerations for a volume that is tied to a zone", async () => {
    const cluster = await goldenCluster();
    cluster.model.topologyFor = () => "zone-a";
    await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "disk", { ...fromUrl("base"), pvc: claimSpec() }));
    await cluster.settle();
    await start(cluster, fromClaim("disk"), STRATEGY_CLASSES.copy);
    const sender = () => cluster.all("Pod").find(({ metadata }) => metadata.name.endsWith("source-pod"));
    await cluster.run(200, sender);
    assert.equal(sender().spec.tolerations, undefined);
  });
});

it("a node that the provisioner of an Immediate class has selected does not pin the worker", async () => {
  const cluster = await clusterWith(DRIVERS.selectsNode);
  cluster.model.chooseNode = (nodes) => nodes.at(-1);
  cluster.model.imageFor = () => undefined;
  cluster.api.podQuotas.set(GOLDEN, 0);
  await start(cluster, fromUrl("os"), CSI_CLASS, { namespace: GOLDEN, annotations: onAway });
  await cluster.settle(2);
  const prime = cluster.all(PVC).find(({ metadata }) => metadata.name.startsWith("prime-"));
  assert.equal(prime.metadata.annotations[ANNOTATIONS.selectedNode], HOME);
  cluster.api.podQuotas.clear();
  await cluster.settle();
  assert.deepEqual(
    cluster.all("Pod").map(({ spec }) => spec.nodeName),
    [AWAY],
  );
});

describe("a raised size on a driver that reports its pool as the capacity", () => {
  for (const [volumeMode, reason] of [
    ["Filesystem", "ExpansionFailed"],
    ["Block", ""],
  ])
    it(`${reason ? "is reported as failed" : "counts as applied"} in mode ${volumeMode}`, async () => {
      const cluster = await clusterWith(DRIVERS.pooled);
      await startWithStorage(cluster, fromUrl("base"), { volumeMode });
      await cluster.settle();
      await resize(cluster, vm(cluster), "2Gi");
      assert.deepEqual(await outcome(cluster), DONE);
      assert.equal(findCondition(vm(cluster).status.conditions, "Ready").reason ?? "", reason);
    });
});

for (const name of ["reportsUsedBytes", "reportsNoSize"])
  describe(`a driver whose restoreSize is ${DRIVERS[name].restoreSize}`, () => {
    it("gives a clone of a cron's snapshot the size of the import", async () => {
      const cluster = await clusterWith(DRIVERS[name]);
      await startWithStorage(cluster, fromDataSource("os"), { resources: {} });
      assert.deepEqual(await outcome(cluster), ["Succeeded", goldenContent(cluster)]);
      assert.deepEqual([requestedBytes(target(cluster).spec), strategyOf(cluster)], [GIB, "snapshot"]);
    });

    it("restores the whole volume for a clone that asks for less", async () => {
      const cluster = await clusterWith(DRIVERS[name]);
      await startWithStorage(cluster, fromDataSource("os"), { resources: { requests: { storage: "100Mi" } } });
      assert.deepEqual(await outcome(cluster), ["Succeeded", goldenContent(cluster)]);
      assert.deepEqual([capacityOf(target(cluster)), requestedBytes(target(cluster).spec)], [GIB, GIB]);
    });

    it("clones a PVC without a copy, although the class cannot expand", async () => {
      const cluster = await clusterWith(DRIVERS[name]);
      await start(cluster, fromClaim("disk"));
      assert.deepEqual([...(await outcome(cluster)), strategyOf(cluster)], [...DONE, "snapshot"]);
    });
  });

it("a snapshot records its volume's size, not an expansion that has failed", async () => {
  const cluster = await clusterWith({});
  cluster.model.maxExpandedSize = 0;
  await cluster.patch(cluster.find(PVC, GOLDEN, "disk"), { spec: { resources: { requests: { storage: "2Gi" } } } });
  await startWithStorage(cluster, fromClaim("disk"), { resources: {} });
  await cluster.run(200, () => cluster.all("VolumeSnapshot").length > 1);
  assert.equal(cluster.all("VolumeSnapshot").at(-1).metadata.annotations[ANNOTATIONS.sourceSize], String(GIB));
});

describe("a driver that binds a clone before it has copied it", () => {
  for (const strategy of ["snapshot", "csi-clone"])
    it(`finishes by ${strategy} only once the data is there`, async () => {
      const cluster = await clusterWith(DRIVERS.copiesLate);
      await start(cluster, fromClaim("disk"), STRATEGY_CLASSES[strategy]);
      assert.deepEqual([...(await outcome(cluster)), strategyOf(cluster)], [...DONE, strategy]);
      assert.equal(created(cluster, "Pod prep-").length, 1);
    });

  it("keeps the snapshot while attaching waits", async () => {
    const cluster = await clusterWith(DRIVERS.copiesLate);
    cluster.model.kubeletError = () => ["FailedAttachVolume", "has not finished copying data"];
    await start(cluster, fromClaim("disk"));
    assert.deepEqual(await outcome(cluster), ["ContainerCreating", undefined]);
    assert.match(messages(cluster), /may still be copying.*Only if the driver reports that the copy has failed/);
    assert.equal(cluster.all("VolumeSnapshot").length, 2);
  });

  it("mounts a clone on a tainted node", async () => {
    const cluster = await clusterWith({ ...DRIVERS.copiesLate, ...DRIVERS.local });
    Object.assign(cluster.model, { isSecondNodeTainted: true, chooseNode: (nodes) => nodes.at(-1) });
    cluster.watchDelays = { PersistentVolume: 12 };
    await start(cluster, fromClaim("disk"));
    assert.deepEqual(await outcome(cluster), DONE);
  });
});
