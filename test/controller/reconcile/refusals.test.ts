/**
 * A clone takes no step that cannot be taken back, or advises one, unless the driver's refusal lasts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { DRIVERS, PASSING_ERROR } from "../../support/cluster/drivers.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { GOLDEN, PVC, fromClaim } from "../../support/cluster/simulation/objects.ts";
import { messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import {
  DONE,
  HOME,
  OWN,
  clusterWith,
  created,
  onAway,
  strategyOf,
  takeSnapshot,
} from "../../support/cluster/simulation/two-nodes.ts";

const CLONES = [
  [fromClaim("disk"), WAITING_CSI_CLASS, "snapshot"],
  [fromClaim("disk"), STRATEGY_CLASSES["csi-clone"], "csi-clone"],
  [OWN, WAITING_CSI_CLASS, "snapshot"],
  [OWN, LOCAL_CLASS, "copy"],
] as const;

const restores = (cluster) =>
  cluster.all(PVC).filter(({ metadata, spec }) => metadata.name.startsWith("tmp-") && spec.dataSourceRef);

async function started(driver, from, className, state = {}) {
  const cluster = await clusterWith({ ...driver, ...DRIVERS.selectsNode });
  await takeSnapshot(cluster);
  Object.assign(cluster.model, state);
  await start(cluster, from, className, { annotations: onAway });
  await cluster.run(200, () => restores(cluster).length > 0);
  return cluster;
}

for (const [from, className, strategy] of CLONES)
  describe(`a clone of a ${Object.keys(from.source)[0]} into class ${className}`, () => {
    it("shows a passing error, and continues unchanged after it", async () => {
      const cluster = await started(DRIVERS.local, from, className, { isDriverFailing: true });
      await cluster.runFor(28);
      assert.ok(messages(cluster).includes(PASSING_ERROR), messages(cluster));
      cluster.model.isDriverFailing = false;
      assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, strategy]);
      assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.restoreAtSource], undefined);
    });

    it("finishes after a long error, although the source's node is cordoned", async () => {
      const cluster = await started(DRIVERS.local, from, className, { isDriverFailing: true, cordonedNode: HOME });
      await cluster.runFor(100);
      cluster.model.isDriverFailing = false;
      assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, strategy]);
    });

    it("waits for a cordoned node that the driver needs, and says so", async () => {
      const cluster = await started(DRIVERS.restoresLocally, from, className, { cordonedNode: HOME });
      await cluster.runFor(100);
      assert.match(messages(cluster), new RegExp(`node ${HOME} is tried only once it is uncordoned`));
      assert.equal(created(cluster, `${PVC} tmp-${strategy === "copy" ? "source" : "pvc"}`).length, 1);
      cluster.model.cordonedNode = undefined;
      assert.deepEqual(await outcome(cluster), DONE);
    });
  });

it("a changed profile does not turn a passing error into a copy", async () => {
  const cluster = await started(DRIVERS.local, fromClaim("disk"), CSI_CLASS, { isDriverFailing: true });
  await cluster.patch(cluster.find("StorageProfile", undefined, CSI_CLASS), { spec: { cloneStrategy: "copy" } });
  await cluster.runFor(28);
  cluster.model.isDriverFailing = false;
  assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, "snapshot"]);
});

it("a clone that is tied to its source's node is not restored there once that is cordoned", async () => {
  const cluster = await started(DRIVERS.local, OWN, WAITING_CSI_CLASS, { isDriverFailing: true });
  for (let left = 100; left > 0 && strategyOf(cluster) !== "copy"; left--) await cluster.runFor(1);
  assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.restoreAtSource], "true");
  Object.assign(cluster.model, { isDriverFailing: false, cordonedNode: HOME });
  assert.deepEqual(await outcome(cluster), DONE);
});

describe("a refused clone whose source is being deleted", () => {
  for (const [from, className, kind, name] of [
    [OWN, WAITING_CSI_CLASS, "VolumeSnapshot", "own"],
    [OWN, LOCAL_CLASS, "VolumeSnapshot", "own"],
    [fromClaim("disk"), STRATEGY_CLASSES["csi-clone"], PVC, "disk"],
  ] as const)
    it(`warns of the last copy instead of naming a command, in class ${className}`, async () => {
      const cluster = await started(DRIVERS.restoresLocally, from, className);
      await cluster.runFor(20);
      assert.match(messages(cluster), /kubectl annotate/);
      cluster.model.step = () => false;
      await cluster.patch(cluster.find(kind, GOLDEN, name), {
        metadata: { deletionTimestamp: cluster.model.now.toISOString() },
      });
      await cluster.settle(4);
      assert.match(messages(cluster), /NotFound.* is being deleted, .* may destroy the last copy/);
      assert.doesNotMatch(messages(cluster), /kubectl/);
      assert.ok(!cluster.writes.some((one) => one.startsWith(`delete ${PVC} tmp-`)));
    });
});

it("a PVC gets no event between the deletion of its DataVolume and its own", async () => {
  const cluster = await started(DRIVERS.local, fromClaim("disk"), CSI_CLASS, { isDriverFailing: true });
  await cluster.runFor(4);
  cluster.model.step = () => false;
  cluster.events.length = 0;
  cluster.model.remove(vm(cluster));
  cluster.skipTime(10_000);
  await cluster.settle(2);
  assert.deepEqual(cluster.events, []);
});
