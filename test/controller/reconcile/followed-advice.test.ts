/** Follows advice on the cluster's settings, and checks that the change lasts and that nothing else is lost. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { wordRemedy } from "../../../formats/remedy.ts";
import { IN_SETTINGS, OPTION } from "../../../importer/options.ts";
import { bottleneckText } from "../../../importer/contract/throughput.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  PVC,
  TEAM,
  cdiObject,
  claimSpec,
  configure,
  dataVolumeIn,
  fromClaim,
  fromUrl,
  goldenCluster,
  resize,
  sizePatch,
} from "../../support/cluster/simulation/objects.ts";
import { messages, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { ROOT } from "../../support/process/run-decant.ts";

const EARLIER = { featureGates: ["HonorWaitForFirstConsumer"], uploadProxyURLOverride: "https://upload.test" };
const specOf = (cluster) => cluster.find("CDIConfig", undefined, "config").spec;
const overwrites = ({ events }) => events.filter((event) => event.includes("SettingsOverwritten"));

async function clusterWith(isSwitched) {
  const cluster = await goldenCluster();
  await configure(cluster, EARLIER);
  if (isSwitched) await cluster.api.create(ADMIN, cdiObject("CDI", undefined, "cdi", { config: EARLIER }));
  await cluster.settle();
  return cluster;
}

describe("advice on the cluster's settings", () => {
  for (const isSwitched of [false, true])
    it(`lasts and erases nothing ${isSwitched ? "after a switch from CDI" : "on a new installation"}`, async () => {
      const cluster = await clusterWith(isSwitched);
      const wanted = { podResourceRequirements: { limits: { cpu: "2" } }, insecureRegistries: ["registry.test"] };
      for (const advice of [bottleneckText("cpu-limit", "cluster"), wordRemedy(OPTION.insecureRegistry, "cluster")]) {
        const [, field] = /(\w+)[\w.]* in CDIConfig \(or in the CDI object's spec.config, if it has one\)/.exec(advice);
        const [cdi, change] = [cluster.all("CDI")[0], { [field]: wanted[field] }];
        await (cdi.spec.config ? cluster.patch(cdi, { spec: { config: change } }) : configure(cluster, change));
        await cluster.settle();
      }
      assert.deepEqual([specOf(cluster), overwrites(cluster)], [{ ...EARLIER, ...wanted }, []]);
    });

  it("has the same words in the chart's notes and the manual", () => {
    for (const file of ["deploy/chart/templates/NOTES.txt", "docs/operating/controller.md"])
      assert.ok(fs.readFileSync(`${ROOT}/${file}`, "utf8").includes(IN_SETTINGS), file);
  });

  it("comes as an event without values if the CDI object undoes an edit, or erases settings", async () => {
    const [switched, fresh] = [await clusterWith(true), await clusterWith(false)];
    await configure(switched, { importProxy: { HTTPProxy: "http://user:secret@proxy" }, featureGates: null });
    await fresh.patch(fresh.all("CDI")[0], { spec: { config: { preallocation: true } } });
    for (const [cluster, fields] of [
      [switched, "featureGates, importProxy"],
      [fresh, "featureGates, uploadProxyURLOverride"],
    ] as const) {
      await cluster.settle();
      assert.deepEqual(overwrites(cluster), [
        `Warning SettingsOverwritten CDIConfig: The CDI object has overwritten these settings of CDIConfig: ${fields}. Make them in its spec.config instead`,
      ]);
    }
  });
});

describe("advice that can cost a disk", () => {
  for (const isAnnotated of [false, true])
    it(`says truly what becomes of a detached PVC that is ${isAnnotated ? "annotated" : "left alone"}`, async () => {
      const cluster = await goldenCluster();
      await start(cluster, fromUrl("os"));
      await cluster.settle();
      await cluster.patch(target(cluster), { metadata: { ownerReferences: null } });
      await cluster.settle();
      const [, value] = /detached, change nothing. To have it deleted with the DataVolume.*populatedFor=(\w+)/.exec(
        messages(cluster),
      );
      if (isAnnotated) await cluster.annotate(target(cluster), { [ANNOTATIONS.populatedFor]: value });
      await cluster.settle();
      cluster.model.remove(vm(cluster));
      await cluster.settle();
      assert.equal(cluster.find(PVC, TEAM, "vm") === undefined, isAnnotated);
    });

  it("warns that a waiting clone may hold the last copy of its source", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, dataVolumeIn(TEAM, "old", fromUrl("os")));
    await cluster.settle();
    await cluster.patch(cluster.find("StorageClass", undefined, "csi"), { allowVolumeExpansion: true });
    cluster.model.provisioningError = ({ metadata }) => (metadata.name.startsWith("tmp-") ? "full" : undefined);
    const spec = { ...fromClaim("old", TEAM), pvc: claimSpec("csi", sizePatch("100Gi")) };
    await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec));
    await cluster.settle(9);
    cluster.model.remove(vm(cluster, "old"));
    await resize(cluster, vm(cluster), "2Gi");
    await cluster.settle(9);
    assert.match(
      messages(cluster),
      /delete the PVC.*If the source is gone or being deleted, that destroys the last copy/,
    );
  });
});
