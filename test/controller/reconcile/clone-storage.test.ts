/**
 * Clones in a snapshot class that retains, and of a source that grows.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { snapshotOf } from "../../../controller/plan/common/snapshots.ts";
import { capacityOf, requestedBytes } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { SNAPSHOT_CLASS, STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  TENANT,
  cdiObject,
  claimSpec,
  fromClaim,
  goldenCluster,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { BASE, IMMEDIATE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { endPod } from "../../support/cluster/simulation/other-programs.ts";
import { exitedWith } from "../../support/cluster/worker-plan.ts";

const GIB = 1024 ** 3;

describe("a snapshot class with the policy Retain", () => {
  for (const [what, from, expected] of [
    ["does not retain a clone's temporary snapshot", fromClaim("base"), ["Retain", "Delete"]],
    [
      "retains a user's snapshot that is cloned",
      { source: { snapshot: { namespace: GOLDEN, name: "own" } } },
      ["Retain"],
    ],
  ]) {
    it(what, async () => {
      const cluster = await goldenCluster();
      await cluster.patch(SNAPSHOT_CLASS, { deletionPolicy: "Retain" });
      await cluster.api.create(
        ADMIN,
        snapshotOf({ namespace: GOLDEN, name: "own" }, "base", SNAPSHOT_CLASS.metadata.name),
      );
      await start(cluster, from, STRATEGY_CLASSES.snapshot);
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.deepEqual(
        cluster.all("VolumeSnapshotContent").map(({ spec }) => spec.deletionPolicy),
        expected,
      );
    });
  }
});

describe("a clone without a size, whose source grows", () => {
  async function cloning(className, annotations = {}) {
    const cluster = await goldenCluster();
    const spec = { ...fromClaim("base"), storage: claimSpec(className, { resources: {} }) };
    await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "vm", spec, { annotations }));
    return cluster;
  }

  async function expandSource(cluster) {
    await cluster.patch(cluster.find(PVC, GOLDEN, "base"), { spec: { resources: { requests: { storage: "2Gi" } } } });
    const user = await cluster.api.create(ADMIN, userPod(GOLDEN, "user", "base"));
    await cluster.settle();
    await endPod(cluster, user);
  }

  async function assertFollowed(cluster) {
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    assert.deepEqual([requestedBytes(target(cluster).spec), capacityOf(target(cluster))], [2 * GIB, 2 * GIB]);
    const writes = cluster.writes.filter((one) => one.split(" ").slice(1, 3).join(" ") === `${PVC} vm`);
    assert.match(writes[writes.findLastIndex((one) => one.startsWith("delete")) + 1], /^create/);
  }

  for (const cloneStrategy of Object.keys(STRATEGY_CLASSES)) {
    it(`gets the new size after waiting for a consumer, by ${cloneStrategy}`, async () => {
      const cluster = await cloning(WAITING_CSI_CLASS);
      await cluster.patch(cluster.find("StorageProfile", undefined, WAITING_CSI_CLASS), { spec: { cloneStrategy } });
      await cluster.settle();
      await expandSource(cluster);
      await cluster.api.create(ADMIN, userPod(GOLDEN, "consumer", "vm"));
      await assertFollowed(cluster);
      assert.equal(vm(cluster).metadata.annotations[ANNOTATIONS.cloneType], cloneStrategy);
    });
  }

  it("gets the new size after a writer has interrupted the copy", async () => {
    const cluster = await cloning(STRATEGY_CLASSES.copy);
    await cluster.run(200, () => cluster.all("Pod").length > 0);
    await expandSource(cluster);
    await assertFollowed(cluster);
  });

  it("gets the new size after the copy has lost its pods", async () => {
    const cluster = await cloning(STRATEGY_CLASSES.copy);
    await cluster.run(200, () => cluster.all("Pod").length > 0);
    await cluster.patch(cluster.find(PVC, GOLDEN, "base"), { spec: { resources: { requests: { storage: "2Gi" } } } });
    for (const pod of cluster.all("Pod")) cluster.model.remove(pod);
    await assertFollowed(cluster);
  });

  it("gets the new size in another namespace, if its requester still has the permission", async () => {
    const cluster = await goldenCluster();
    cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
    const spec = { ...fromClaim("base"), storage: claimSpec(WAITING_CSI_CLASS, { resources: {} }) };
    await cluster.api.create(TENANT, cdiObject("DataVolume", TEAM, "vm", spec));
    await cluster.settle();
    await expandSource(cluster);
    await cluster.api.create(TENANT, userPod(TEAM, "consumer", "vm"));
    await assertFollowed(cluster);
  });

  it("keeps its PVC while that holds a source which is being deleted", async () => {
    const cluster = await cloning(STRATEGY_CLASSES.copy);
    await cluster.run(200, () => cluster.all("Pod").length > 0);
    const { uid } = target(cluster).metadata;
    cluster.model.step = () => false;
    for (const pod of cluster.all("Pod")) cluster.model.remove(pod);
    await cluster.patch(cluster.find(PVC, GOLDEN, "base"), {
      metadata: { deletionTimestamp: cluster.model.now.toISOString() },
      spec: { resources: { requests: { storage: "2Gi" } } },
    });
    await cluster.settle(3);
    assert.partialDeepStrictEqual(target(cluster).metadata, { uid });
    assert.ok(!cluster.writes.includes(`delete ${PVC} vm`), cluster.writes.join("\n"));
  });

  it("says how to start again if it is filled in place and does not fit", async () => {
    const cluster = await cloning(LOCAL_CLASS, IMMEDIATE);
    const receiver = () => cluster.find("Pod", GOLDEN, "cdi-upload-vm");
    await cluster.run(200, receiver);
    const ended = exitedWith({ message: "too small", code: "TARGET_TOO_SMALL", terminal: true });
    await cluster.patch(receiver(), {
      status: { phase: "Succeeded", containerStatuses: [{ name: "cdi-upload-server", ...ended }] },
    });
    await cluster.settle();
    await expandSource(cluster);
    await cluster.settle();
    assert.match(
      messages(cluster),
      /too small\. If the source has grown, delete PVC vm .* loses only the unfinished copy/,
    );
    cluster.model.remove(target(cluster));
    await assertFollowed(cluster);
  });
});
