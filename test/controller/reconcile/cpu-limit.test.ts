/**
 * When a worker gets a CPU limit. test/cluster/e2e/cpu-limits.test.ts has real quotas, LimitRanges and policies.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { LABELS } from "../../../controller/api/names.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { LOCAL_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { configure, dataVolumeIn, fromClaim, fromUrl, TEAM } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, outcome, start } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const limitOf = (pod) => pod.spec.containers[0].resources.limits.cpu;
const fail = (status: number, message = "no"): never => {
  throw new ApiError(status, "", message);
};
const demanding = (pod) => (limitOf(pod) === undefined ? fail(403) : pod);
const withContainers = (pod, containers) => applyPatch(pod, { spec: { containers } });
const SMALL = { limits: { cpu: "200m" } };
const withDefault = (pod) => withContainers(pod, [applyPatch(pod.spec.containers[0], { resources: SMALL })]);

describe("an importer's CPU limit", () => {
  for (const [what, admit, expected] of [
    ["nothing demands one", (pod) => pod, undefined],
    [
      "only an injected sidecar has one",
      (pod) => withContainers(pod, [...pod.spec.containers, { name: "mesh", resources: SMALL }]),
      undefined,
    ],
    ["a pod without one is refused", demanding, "750m"],
    ["only its real creation is refused", (pod, isDryRun) => (isDryRun ? pod : demanding(pod)), "750m"],
    ["it would get a default", (pod) => (limitOf(pod) ? pod : withDefault(pod)), "750m"],
    [
      "the whole pod would get a default",
      (pod) => (limitOf(pod) ? pod : applyPatch(pod, { spec: { resources: SMALL } })),
      "750m",
    ],
    ["the namespace allows only its own", (pod) => (limitOf(pod) ? fail(403) : withDefault(pod)), "200m"],
    ["dry runs fail", (pod, isDryRun) => (isDryRun ? fail(500) : pod), "750m"],
  ] as const) {
    it(`is ${expected ?? "absent"} if ${what}`, async () => {
      const cluster = new SimulatedCluster();
      cluster.api.admitPod = admit;
      await start(cluster, fromUrl("endless"));
      await cluster.settle();
      assert.deepEqual(
        cluster.all("Pod").map(({ spec }) => spec.containers[0].resources),
        [{ requests: { cpu: "100m", memory: "60M" }, limits: { memory: "600M", ...(expected && { cpu: expected }) } }],
      );
      assert.deepEqual(
        cluster.events.filter((event) => event.startsWith("Warning")),
        [],
      );
    });
  }

  for (const [limits, expected] of [
    [{ cpu: "750m" }, "750m"],
    [{ cpu: 2 }, "2"],
    [{ memory: "1G" }, undefined],
  ] as const) {
    it(`is ${expected ?? "absent"} with the limits ${JSON.stringify(limits)} in podResourceRequirements`, async () => {
      const cluster = new SimulatedCluster();
      await configure(cluster, { podResourceRequirements: { limits } });
      await cluster.settle();
      await start(cluster, fromUrl("endless"));
      await cluster.settle();
      assert.deepEqual(cluster.all("Pod").map(limitOf), [expected]);
    });
  }

  it("is not lowered to fit a quota that is nearly full", async () => {
    const cluster = new SimulatedCluster();
    cluster.api.admitPod = (pod) => (limitOf(pod) ? fail(403, "exceeded quota: cpu") : withDefault(pod));
    await start(cluster, fromUrl("endless"));
    await cluster.settle(3);
    assert.deepEqual(cluster.all("Pod"), []);
  });

  it("stays on a running worker when nothing demands it any more", async () => {
    const cluster = new SimulatedCluster();
    cluster.api.admitPod = demanding;
    await start(cluster, fromUrl("endless"));
    await cluster.settle();
    const before = cluster.all("Pod");
    cluster.api.admitPod = (pod) => pod;
    cluster.restart();
    await cluster.settle();
    assert.deepEqual(cluster.all("Pod"), before);
  });
});

it("a malformed rate gets a warning, and the import goes on", async () => {
  for (const rate of ["10Mbit", "10MB/s"]) {
    const cluster = new SimulatedCluster();
    await start(cluster, fromUrl("base"), LOCAL_CLASS, {
      annotations: { ...IMMEDIATE, "decant.dev/limit-rate": rate },
    });
    assert.equal((await outcome(cluster))[0], "Succeeded");
    assert.equal(cluster.events.join().includes("RateNotValid"), rate === "10Mbit");
  }
});

describe("the workers of a copy", () => {
  it("have no CPU limit", async () => {
    const cluster = new SimulatedCluster();
    await cluster.api.create(ADMIN, dataVolumeIn(TEAM, "base", fromUrl("base"), LOCAL_CLASS, IMMEDIATE));
    await cluster.settle();
    const limits = new Map();
    cluster.api.admitPod = (pod) => {
      limits.set(pod.metadata.labels[LABELS.workerRole], limitOf(pod));
      return pod;
    };
    await start(cluster, fromClaim("base", TEAM), LOCAL_CLASS, { annotations: IMMEDIATE });
    assert.equal((await outcome(cluster))[0], "Succeeded");
    assert.ok(limits.has("cdi-upload-server"));
    assert.deepEqual(new Set(limits.values()), new Set([undefined]));
  });
});
