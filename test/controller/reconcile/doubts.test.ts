import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, GROUP } from "../../../controller/api/names.ts";
import { CSI_CLASS, LOCAL_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { PVC, TEAM, cdiObject, claimIn, fromUrl } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, start } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const UPLOAD = { source: { upload: {} } };
const warnings = ["FIRST", "OF_A_LATER_RELEASE"].map((code) => ({
  code,
  message: "Preallocation applied ".repeat(60),
}));

async function populate({ api }) {
  await api.create(ADMIN, cdiObject("VolumeImportSource", TEAM, "os", fromUrl("os")));
  const dataSourceRef = { apiGroup: GROUP, kind: "VolumeImportSource", name: "os" };
  await api.create(ADMIN, applyPatch(claimIn(TEAM, "vm"), { spec: { dataSourceRef } }));
}

describe("a worker's warnings", () => {
  for (const [title, kind, create] of [
    ["an import in place", "DataVolume", (cluster) => start(cluster, fromUrl("os"), LOCAL_CLASS)],
    ["an upload", "DataVolume", (cluster) => start(cluster, UPLOAD, CSI_CLASS, { annotations: IMMEDIATE })],
    ["a PVC that a populator fills", PVC, populate],
  ] as const)
    it(`give one event, and stay on the PVC: ${title}`, async () => {
      const cluster = new SimulatedCluster();
      cluster.model.endingOf = () => ({ message: JSON.stringify({ warnings, message: "Import Complete" }) });
      await create(cluster);
      await cluster.settle(10);
      cluster.restart();
      await cluster.settle(10);
      const events = cluster.events.filter((event) => event.startsWith("Warning"));
      assert.deepEqual(
        events.map((event) => event.split(":")[0]),
        [`Warning DiskHasWarnings ${kind}`],
      );
      assert.match(events[0], /^.{100,1000} \[OF_A_LATER_RELEASE]$/);
      const { annotations } = cluster.find(PVC, TEAM, "vm").metadata;
      assert.equal(annotations[ANNOTATIONS.warnings], "FIRST,OF_A_LATER_RELEASE");
      assert.equal(annotations[ANNOTATIONS.preallocation], undefined);
    });
});

describe("strict mode", () => {
  for (const [value, isAsked] of [
    ["true", true],
    ["yes", true],
    ["false", false],
  ])
    it(`${isAsked ? "makes" : "does not make"} an older worker fail if the annotation is ${value}`, async () => {
      for (const [from, demand] of [
        [fromUrl("os"), /"http\+strict"/],
        [UPLOAD, /"--strict"/],
      ]) {
        const cluster = new SimulatedCluster();
        cluster.model.imageFor = () => undefined;
        await start(cluster, from, LOCAL_CLASS, { annotations: { [ANNOTATIONS.strict]: value } });
        await cluster.settle();
        assert.equal(demand.test(JSON.stringify(cluster.all("Pod")[0].spec)), isAsked);
      }
    });
});
