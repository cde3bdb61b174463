import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Claim } from "../../../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../../../controller/api/names.ts";
import { requestedBytes } from "../../../../../controller/plan/data-volume/target/claim-size.ts";
import { patchSource, runRecording } from "../../../../support/cluster/clone-objects.ts";
import {
  STRATEGY_CLASSES,
  assertSucceeded,
  clusterWithSource,
  transferInto,
} from "../../../../support/cluster/clone-run.ts";
import { NAME, NAMESPACE, dataVolume } from "../../../../support/cluster/objects.ts";

const MIB = 1024 * 1024;
const SOURCE = { pvc: { namespace: NAMESPACE, name: "source" } };
const requesting = (bytes: number) => ({ resources: { requests: { storage: String(bytes) } } });

function clusterWith(volumeMode: string, request: number, capacity = request) {
  const cluster = clusterWithSource(NAMESPACE);
  // The model's resizer leaves a PVC with this condition alone until a pod mounts it.
  const conditions = [{ type: "FileSystemResizePending", status: "True" }];
  patchSource(cluster, {
    spec: { volumeMode, ...requesting(request) },
    status: { capacity: { storage: String(capacity) }, conditions },
  });
  return cluster;
}

function withoutSize(volumeMode: "Block" | "Filesystem") {
  const storage = { storageClassName: STRATEGY_CLASSES.copy, accessModes: ["ReadWriteOnce"], volumeMode } as const;
  return dataVolume({ spec: { source: SOURCE, storage } });
}

describe("a clone without a size", () => {
  for (const [what, volumeMode, diskSize, expected] of [
    ["the size that the source requests, between filesystems", "Filesystem", 87 * MIB, 111_149_056],
    ["the virtual size plus overhead if that exceeds the source's request", "Filesystem", 200 * MIB, 222_298_112],
    ["only the virtual size for a Block target", "Block", 87 * MIB, 87 * MIB],
  ] as const) {
    it(`requests ${what}`, () => {
      const cluster = clusterWith("Filesystem", 111_149_056);
      const annotations = { [ANNOTATIONS.virtualSize]: String(diskSize), [ANNOTATIONS.sourceCapacity]: "111149056" };
      patchSource(cluster, { metadata: { annotations } });
      runRecording(cluster, withoutSize(volumeMode));
      assert.equal(requestedBytes(cluster.find<Claim>("PersistentVolumeClaim", NAME).spec), expected);
    });
  }

  it("passes retainAfterCompletion to the pod that measures the source", () => {
    const made = withoutSize("Filesystem");
    const metadata = { ...made.metadata, annotations: { [ANNOTATIONS.podRetain]: "true" } };
    const pod = runRecording(clusterWith("Filesystem", 32 * MIB), { ...made, metadata })(/^size-detection-/);
    assert.partialDeepStrictEqual(pod.metadata.annotations, {
      [ANNOTATIONS.podRetain]: "true",
      [ANNOTATIONS.sourceCapacity]: String(32 * MIB),
    });
  });

  it("requests the new size of an expanded Block source whose status.capacity is stale", () => {
    const cluster = clusterWith("Block", 64 * MIB, 32 * MIB);
    runRecording(cluster, withoutSize("Block"));
    assert.equal(requestedBytes(cluster.find<Claim>("PersistentVolumeClaim", NAME).spec), 64 * MIB);
  });
});

describe("a CSI clone", () => {
  for (const [what, request, capacity] of [
    ["request if it was expanded and not mounted since", 64 * MIB, 32 * MIB],
    ["capacity if the driver rounded it up", 60 * MIB, 64 * MIB],
  ] as const) {
    it(`asks for the source's ${what}`, () => {
      const cluster = clusterWith("Filesystem", request, capacity);
      const seen = runRecording(cluster, transferInto(STRATEGY_CLASSES["csi-clone"], SOURCE));
      assert.equal(requestedBytes(seen(/^tmp-pvc-/).spec), 64 * MIB);
      assertSucceeded(cluster);
    });
  }
});

describe("the worker of a copy to a filesystem", () => {
  for (const [what, volumeMode, request, isTrusted] of [
    ["a device of the same size", "Block", 100 * MIB, false],
    ["a device that leaves room for the overhead", "Block", 106 * MIB, true],
    ["a filesystem of the same size", "Filesystem", 100 * MIB, true],
  ] as const) {
    it(`${isTrusted ? "may rely on the request" : "must check the free space"} when the source is ${what}`, () => {
      const made = transferInto(STRATEGY_CLASSES.copy, SOURCE, requesting(request));
      const { env } = runRecording(clusterWith(volumeMode, 100 * MIB), made)(/^cdi-upload-/).spec.containers[0];
      const size = env.find(({ name }) => name === "IMPORTER_IMAGE_SIZE");
      assert.equal(size?.value, isTrusted ? String(request) : undefined);
    });
  }
});
