/**
 * stored-by-384050a.jsonl holds what the controller and webhook of that release left in the cluster model, after a first line with
 * the time and the disks. Its keys were made for it. It must never be regenerated.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { Keyring } from "../../../controller/pki/keyring.ts";
import { ADMIN, CONTROLLER } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  cdiObject,
  fromClaim,
  importOf,
  publish,
  stateOf,
} from "../../support/cluster/simulation/objects.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const [{ now, disks }, ...stored] = fs
  .readFileSync(path.join(import.meta.dirname, "../stored-by-384050a.jsonl"), "utf8")
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));

/** Nobody has the permission to clone any more. */
async function upgraded() {
  const cluster = new SimulatedCluster(stored);
  cluster.model.now = new Date(now);
  for (const [name, content] of Object.entries<string>(disks)) cluster.model.write(name, content);
  cluster.keyring = new Keyring({
    client: cluster.api.client(CONTROLLER),
    namespace: "decant",
    now: () => Date.parse(now),
  });
  await cluster.keyring.refresh();
  cluster.restart();
  await cluster.settle();
  return cluster;
}

const outcome = (cluster, name) => [
  stateOf(cluster.find("DataVolume", TEAM, name)),
  cluster.contentOf(cluster.find(PVC, TEAM, name)),
];
const BASE = `${GOLDEN} http://images.example.org/base`;

async function consume(cluster, name) {
  await cluster.annotate(cluster.find(PVC, TEAM, name), { [ANNOTATIONS.selectedNode]: "node-1" });
  await cluster.settle();
}

describe("an upgrade from 384050a", () => {
  it("finishes running clones and uploads without starting any again", async () => {
    const cluster = await upgraded();
    for (const name of ["copying", "copying-in-place", "cloning"])
      assert.deepEqual(outcome(cluster, name), ["Succeeded", BASE], name);
    assert.deepEqual(outcome(cluster, "uploading"), ["Succeeded", `${TEAM} upload`]);
    assert.equal(cluster.contentOf(cluster.find(PVC, GOLDEN, "hand-made")), BASE);
    assert.deepEqual(
      cluster.writes.filter((line) => line.startsWith("create")),
      [],
    );
    assert.deepEqual([cluster.model.destroyed, cluster.all("Pod")], [[], []]);
  });

  it("honours the grant of a clone that waits for a consumer, and keeps its source until then", async () => {
    const cluster = await upgraded();
    for (const version of [3, 4]) {
      await publish(cluster, version);
      await cluster.settle();
    }
    const imports = () =>
      cluster
        .all(PVC, GOLDEN)
        .map(({ metadata }) => metadata.name)
        .filter((name) => name.startsWith("os-"));
    assert.deepEqual(imports(), [1, 3, 4].map(importOf), "the PVC that KubeVirt restored holds nothing");
    const content = cluster.contentOf(cluster.find(PVC, GOLDEN, importOf(1)));
    await consume(cluster, "waiting");
    assert.deepEqual([outcome(cluster, "waiting"), imports()], [["Succeeded", content], [3, 4].map(importOf)]);
  });

  it("honours a grant for a missing DataSource only for the source that it names later", async () => {
    const cluster = await upgraded();
    await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "future", fromClaim("base")));
    await consume(cluster, "forged");
    assert.deepEqual(outcome(cluster, "waiting-for-data-source"), ["Succeeded", BASE]);
    assert.deepEqual(outcome(cluster, "forged"), ["CloneUnauthorized", undefined]);
  });

  it("leaves a finished clone alone, and does not let its grant populate another PVC", async () => {
    const cluster = await upgraded();
    assert.deepEqual(
      cluster.writes.filter((line) => / PersistentVolumeClaim (finished|restored)$/.test(line)),
      [],
    );
    cluster.model.remove(cluster.find(PVC, TEAM, "finished"));
    await cluster.settle();
    assert.deepEqual(outcome(cluster, "finished"), ["CloneUnauthorized", undefined]);
  });

  it("repairs a cron whose DataVolume waited beside its orphaned PVC", async () => {
    const cluster = await upgraded();
    assert.equal(stateOf(cluster.find("DataVolume", GOLDEN, importOf(2))), "Succeeded");
    assert.deepEqual(cluster.find("DataSource", GOLDEN, "os").status.source, {
      pvc: { namespace: GOLDEN, name: importOf(2) },
    });
  });
});
