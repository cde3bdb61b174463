/**
 * A DataVolume names a node that is silent or gone, and leaves it where that loses no data.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  fromUrl,
  goldenCluster,
  importOf,
  publish,
  stateOf,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { BASE, IMMEDIATE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { loseNode, regainNode } from "../../support/cluster/simulation/other-programs.ts";

describe("a lost node", () => {
  async function onLostNode(className, annotations = {}) {
    const cluster = await goldenCluster();
    cluster.model.imageFor = () => undefined;
    await start(cluster, fromUrl("os"), className, { annotations });
    await cluster.settle();
    if (className === WAITING_CSI_CLASS) await cluster.api.create(ADMIN, userPod(TEAM, "vm-pod", "vm"));
    await cluster.settle();
    await loseNode(cluster);
    await cluster.settle();
    assert.equal(stateOf(vm(cluster)), "NodeNotReady");
    assert.match(messages(cluster), /is on node node-1, /);
    cluster.model.imageFor = () => "image";
    return cluster;
  }

  for (const [className, annotations] of [
    [CSI_CLASS],
    [LOCAL_CLASS],
    [WAITING_CSI_CLASS],
    [WAITING_CSI_CLASS, IMMEDIATE],
  ] as const) {
    const what = `${className}${annotations ? " with immediate binding" : ""}`;
    it(`is named, and left once its Node is deleted, on ${what}`, async () => {
      const cluster = await onLostNode(className, annotations);
      cluster.model.deleteNode();
      assert.deepEqual(await outcome(cluster), ["Succeeded", "image"]);
    });

    it(`loses its worker once it is out of service, and no volume is deleted, on ${what}`, async () => {
      const cluster = await onLostNode(className, annotations);
      cluster.model.isNodeOutOfService = true;
      await cluster.settle();
      const workers = cluster.all("Pod").filter(({ metadata }) => metadata.name.startsWith("importer"));
      assert.deepEqual(
        workers.map(({ spec }) => spec.nodeName),
        [undefined],
      );
      assert.deepEqual([stateOf(vm(cluster)), cluster.model.destroyed], ["Unschedulable", []]);
      assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.running], "false");
    });
  }

  it("is named with a way out if an unfinished volume is local to it", async () => {
    const cluster = await onLostNode(LOCAL_CLASS);
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: ["node-1"] }];
    await cluster.patch(cluster.find("PersistentVolume", undefined, target(cluster).spec.volumeName), {
      spec: { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } },
    });
    cluster.model.isNodeOutOfService = true;
    await cluster.settle();
    assert.match(messages(cluster), /tied to node node-1, which is out of service/);
    cluster.model.deleteNode();
    assert.deepEqual(await outcome(cluster), ["NodeNotReady", "half"]);
    assert.match(messages(cluster), /node-1, which no longer exists.* delete PVC vm to start again/);
    cluster.model.remove(target(cluster));
    assert.deepEqual(await outcome(cluster), ["Succeeded", "image"]);
  });

  for (const [label, reason, text] of [
    ["node-1", "NodeNotReady", /tied to node node-1, which is out of service/],
    ["short-name", "Unschedulable", /node affinity\. .* tied to short-name\. If that node or zone is gone for good/],
  ]) {
    it(`is reported as ${reason} if only the label value ${label} ties a volume to it`, async () => {
      const cluster = await goldenCluster();
      Object.assign(cluster.model, { isNodeLost: true, isNodeOutOfService: true, topologyFor: () => label });
      await start(cluster, fromUrl("os"));
      assert.deepEqual(await outcome(cluster), [reason, undefined]);
      assert.match(messages(cluster), text);
    });
  }

  it("that comes back goes on with its worker", async () => {
    const cluster = await onLostNode(WAITING_CSI_CLASS);
    await regainNode(cluster);
    assert.deepEqual(await outcome(cluster), ["Succeeded", "image"]);
    assert.equal(cluster.model.created.filter((one) => one.startsWith("Pod importer-prime")).length, 3);
  });

  it("is named although its worker was not running", async () => {
    const cluster = await goldenCluster();
    await start(cluster, fromUrl("endless"), WAITING_CSI_CLASS, { annotations: IMMEDIATE });
    await cluster.settle();
    const [worker] = cluster.all("Pod");
    const conditions = [{ type: "Ready", status: "False", reason: "ContainersNotReady" }];
    const state = { waiting: { reason: "CrashLoopBackOff" } };
    await cluster.patch(worker, {
      status: { conditions, containerStatuses: [{ ...worker.status.containerStatuses[0], state }] },
    });
    await cluster.settle();
    assert.notEqual(stateOf(vm(cluster)), "NodeNotReady");
    cluster.model.isNodeLost = true;
    assert.deepEqual(await outcome(cluster), ["NodeNotReady", undefined]);
  });

  it("leaves the volume of an upload that may have ended unseen, until a user deletes it", async () => {
    const cluster = await goldenCluster();
    cluster.model.imageFor = () => undefined;
    await start(cluster, { source: { upload: {} } }, WAITING_CSI_CLASS, { annotations: IMMEDIATE });
    await cluster.settle();
    cluster.model.imageFor = () => "first";
    cluster.runWithoutController(30);
    cluster.model.deleteNode();
    for (const pod of cluster.all("Pod")) cluster.model.remove(pod);
    cluster.model.imageFor = () => "second";
    assert.deepEqual(await outcome(cluster), ["NodeNotReady", undefined]);
    assert.equal(vm(cluster).status.phase, "UploadScheduled");
    const prime = cluster.find(PVC, TEAM, /PVC (\S+) may hold an upload/.exec(messages(cluster))[1]);
    assert.equal(cluster.contentOf(prime), "first");
    cluster.model.remove(prime);
    assert.deepEqual(await outcome(cluster), ["Succeeded", "second"]);
  });

  for (const joins of [true, false]) {
    it(`that the DataVolume names is waited for until ${joins ? "it joins" : "the annotation is removed"}`, async () => {
      const cluster = await goldenCluster();
      const annotations = { ...IMMEDIATE, [ANNOTATIONS.selectedNode]: "new" };
      await start(cluster, fromUrl("base"), WAITING_CSI_CLASS, { namespace: GOLDEN, annotations });
      assert.deepEqual(await outcome(cluster), ["NodeNotReady", undefined]);
      if (joins) cluster.model.nodeName = "new";
      else await cluster.annotate(vm(cluster), { [ANNOTATIONS.selectedNode]: null });
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.selectedNode], joins ? "new" : undefined);
    });
  }

  it("does not hold a cron's next import back", async () => {
    const cluster = await goldenCluster({}, [1]);
    cluster.model.imageFor = () => undefined;
    await publish(cluster, 2);
    await cluster.settle();
    await loseNode(cluster);
    await publish(cluster, 3);
    await cluster.settle();
    assert.ok(vm(cluster, importOf(3)));
  });
});
