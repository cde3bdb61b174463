import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../../controller/api/kube.ts";
import { IMMEDIATE, storageDataVolume, untilSucceeded, withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { CSI_CLASS, NAME } from "../../support/cluster/objects.ts";
import { startController } from "../../support/cluster/run-controller.ts";

const NETWORK = { "k8s.v1.cni.cncf.io/networks": "storage-net" };
const LARGE = { ...NETWORK, "example.org/notes": "x".repeat(200_000) };

/** Imports a DataVolume. @returns the PVCs and pods that the controller sent, and its reads of the DataVolume and PVCs */
async function importWith(annotations: Record<string, string>, failingReads = 0) {
  const created: KubeObject[] = [];
  let reads = 0;
  await withFakeCluster(async ({ server }) => {
    server.create(storageDataVolume(CSI_CLASS, { ...IMMEDIATE, ...annotations }));
    const controller = startController(server.connect(), {
      onCall: (verb, kind, subject) => {
        if (!["DataVolume", "PersistentVolumeClaim", "Pod"].includes(kind)) return;
        if (verb === "create") created.push(subject.sent as KubeObject);
        if (verb === "get" && reads++ < failingReads) throw new Error("connection reset");
      },
    });
    try {
      await untilSucceeded(server);
    } finally {
      await controller.stop();
    }
  });
  return { created, reads };
}

describe("annotations that are too large for the cache", () => {
  for (const [what, failingReads] of [
    ["", 0],
    [", also after a failed read", 1],
  ] as const) {
    it(`reach the PVC, its prime PVC and its worker${what}`, async () => {
      const { created } = await importWith(LARGE, failingReads);
      const [target, prime, worker] = created.map(({ metadata }) => metadata);
      assert.deepEqual([created.length, target.name], [3, NAME]);
      assert.partialDeepStrictEqual(target.annotations, LARGE);
      assert.partialDeepStrictEqual(prime.annotations, LARGE);
      assert.partialDeepStrictEqual(worker.annotations, NETWORK);
    });
  }

  it("cause no reads from the API server when they are absent", async () => {
    assert.equal((await importWith(NETWORK)).reads, 0);
  });
});
