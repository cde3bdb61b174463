/**
 * What a new PVC and its DataVolume say about its size.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { CSI_CLASS, dataVolume } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { fromUrl } from "../../support/cluster/simulation/objects.ts";
import { target } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const KEYS = ["cdi.kubevirt.io/originalRequestedSizeBytes", "cdi.kubevirt.io/fsOverheadBytes"];
const STALE = Object.fromEntries(KEYS.map((key) => [key, "7"]));
const RAISED = `Normal MinimumPVCSizeApplied DataVolume: The requested storage size 1Gi is smaller than the minimum supported PVC size for storage class "${CSI_CLASS}"; PVC will be created with 4Gi`;

describe("the sizes of a new PVC", () => {
  for (const [field, volumeMode, minimum, expected, events] of [
    ["storage", "Filesystem", "1Gi", ["1073741824", "64424510"], []],
    ["storage", "Block", "1Gi", ["1073741824", "0"], []],
    ["storage", "Filesystem", "4Gi", ["1073741824", "64424510"], [RAISED]],
    ["pvc", "Block", "4Gi", ["1073741824", undefined], []],
  ] as const) {
    it(`are reported for ${volumeMode} in spec.${field} with a minimum of ${minimum}, and not inherited`, async () => {
      const cluster = new SimulatedCluster();
      await cluster.settle();
      await cluster.annotate(cluster.find("StorageProfile", undefined, CSI_CLASS), {
        [ANNOTATIONS.minimumSupportedSize]: minimum,
      });
      const claim = {
        storageClassName: CSI_CLASS,
        accessModes: ["ReadWriteOnce"],
        volumeMode,
        resources: { requests: { storage: "1Gi" } },
      };
      const spec = { ...fromUrl("os"), [field]: claim };
      await cluster.api.create(ADMIN, dataVolume({ name: "vm", spec, labels: STALE, annotations: STALE }));
      await cluster.settle();
      const { annotations, labels } = target(cluster).metadata;
      assert.deepEqual(
        KEYS.map((key) => annotations[key]),
        expected,
      );
      assert.deepEqual(
        KEYS.filter((key) => key in labels),
        [],
      );
      assert.deepEqual(
        cluster.events.filter((event) => event.includes("Minimum")),
        events,
      );
    });
  }
});
