/**
 * A disk goes to the node that its DataVolume asks for, so that a VM's disks stay together.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { NODE_LABEL } from "../../support/cluster/drivers.ts";
import { WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { fromUrl } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, start, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster, storage } from "../../support/cluster/simulation/simulated-cluster.ts";

describe("a DataVolume that asks for a node", () => {
  /** Left to itself, the scheduler would choose the node that `choice` picks from node-1 and node-1b. */
  async function asking(node, { choice = -1, fullNode = "" } = {}) {
    const cluster = new SimulatedCluster(storage({ topology: NODE_LABEL }));
    cluster.model.hasSecondNode = true;
    cluster.model.chooseNode = (nodes) => nodes.at(choice);
    cluster.model.provisioningError = ({ metadata }) =>
      metadata.annotations[ANNOTATIONS.selectedNode] === fullNode ? "the pool is full" : undefined;
    const annotations = { ...IMMEDIATE, [ANNOTATIONS.selectedNode]: node };
    await start(cluster, fromUrl("os"), WAITING_CSI_CLASS, { annotations });
    await cluster.settle(5);
    assert.deepEqual(cluster.all("PersistentVolume"), []);
    return cluster;
  }

  async function finalNodes(cluster) {
    await cluster.settle();
    assert.equal(vm(cluster).status.phase, "Succeeded");
    return cluster
      .all("PersistentVolume")
      .flatMap(({ spec }) => spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values);
  }

  it("waits until that node has room", async () => {
    const cluster = await asking("node-1", { fullNode: "node-1" });
    assert.match(messages(cluster), /the pool is full/);
    assert.match(cluster.events.join(), /node node-1 is tried next, as the DataVolume's annotation/);
    cluster.model.provisioningError = () => undefined;
    assert.deepEqual(await finalNodes(cluster), ["node-1"]);
  });

  it("tries a full node again at most every 20 seconds", async () => {
    const cluster = await asking("node-1", { fullNode: "node-1" });
    const attempts = () => cluster.writes.filter((write) => write.startsWith("delete PersistentVolumeClaim")).length;
    const before = attempts();
    await cluster.runFor(60);
    const more = attempts() - before;
    assert.ok(more >= 1 && more <= 3, `${more} attempts in a minute`);
  });

  for (const [problem, node] of [
    ["is full", "node-1"],
    ["does not exist", "misspelt"],
  ]) {
    it(`follows a correction if that node ${problem}`, async () => {
      const cluster = await asking(node, { choice: 0, fullNode: "node-1" });
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.selectedNode]: "node-1b" });
      assert.deepEqual(await finalNodes(cluster), ["node-1b"]);
    });
  }

  it("leaves a full node once the annotation is removed", async () => {
    const cluster = await asking("node-1", { fullNode: "node-1" });
    await cluster.annotate(vm(cluster), { [ANNOTATIONS.selectedNode]: null });
    assert.deepEqual(await finalNodes(cluster), ["node-1b"]);
  });
});
