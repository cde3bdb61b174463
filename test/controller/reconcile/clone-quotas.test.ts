/**
 * A quota counts only a PVC's request, so a clone gets no larger volume, whatever its annotations say.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { capacityOf } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  cdiObject,
  claimIn,
  claimSpec,
  cloneReference,
  fromClaim,
  sizePatch,
} from "../../support/cluster/simulation/objects.ts";
import { outcome } from "../../support/cluster/simulation/one-disk.ts";
import { DONE, clusterWith, deleteDisk, strategyOf, takeSnapshot } from "../../support/cluster/simulation/two-nodes.ts";

const MIB = 1024 ** 2;
const { cloneType, permissiveClone } = ANNOTATIONS;
const DISK = { kind: PVC, name: "disk" };

/** @returns the strategy and the capacity in MiB of a PVC without a DataVolume. The source has 1024 MiB. */
async function cloned(cluster, source, strategy, size, annotations = {}) {
  await cluster.api.create(ADMIN, cdiObject("VolumeCloneSource", GOLDEN, "from", { source }));
  const spec = claimSpec(STRATEGY_CLASSES[strategy], { ...cloneReference("from"), ...sizePatch(size) });
  await cluster.api.create(ADMIN, claimIn(GOLDEN, "plain", spec, { annotations }));
  await cluster.settle(20);
  const claim = cluster.find(PVC, GOLDEN, "plain");
  return [claim.metadata.annotations[cloneType], capacityOf(claim) / MIB];
}

/** Makes the source a volume that the strategy's class has rounded up from `size`. */
async function lowerRequest(cluster, strategy, size, status = {}) {
  const { metadata, spec } = cluster.find(PVC, GOLDEN, "disk");
  const patch = { spec: sizePatch(size), status };
  cluster.model.do({ do: "patch", object: { kind: PVC, ...metadata }, uid: metadata.uid, patch });
  const volume = cluster.find("PersistentVolume", undefined, spec.volumeName);
  await cluster.patch(volume, { spec: { storageClassName: STRATEGY_CLASSES[strategy] } });
}

describe("a PVC that requests less than its source", () => {
  for (const [source, strategy] of [
    [DISK, "snapshot"],
    [DISK, "csi-clone"],
    [{ kind: "VolumeSnapshot", name: "own" }, "snapshot"],
  ] as const)
    for (const annotations of [{ [permissiveClone]: "true" }, { [cloneType]: strategy }])
      it(`is copied at its own size: ${source.kind}, ${strategy}, ${JSON.stringify(annotations)}`, async () => {
        const cluster = await clusterWith({});
        await takeSnapshot(cluster);
        assert.deepEqual(await cloned(cluster, source, strategy, "1023Mi", annotations), ["copy", 1023]);
      });
});

describe("a source whose volume is larger than its request", () => {
  for (const strategy of ["snapshot", "csi-clone"])
    for (const [title, size, status, expected] of [
      ["is cloned by the storage if the driver has rounded it up", "600Mi", {}, [strategy, 1024]],
      ["is cloned by the storage whatever the factor", "16Mi", {}, [strategy, 1024]],
      ["is copied if a quota counts its expansion", "600Mi", { allocatedResources: { storage: "1Gi" } }, ["copy", 600]],
    ] as const)
      it(`${title}, with the strategy ${strategy}`, async () => {
        const cluster = await clusterWith(expected[0] === "copy" ? {} : { minimum: String(1024 * MIB) });
        await lowerRequest(cluster, strategy, size, status);
        assert.deepEqual(await cloned(cluster, DISK, strategy, size), expected);
      });
});

it("a rounded source that is deleted after its snapshot was taken is copied from that snapshot", async () => {
  const cluster = await clusterWith({});
  await lowerRequest(cluster, "snapshot", "600Mi");
  const spec = { ...fromClaim("disk"), pvc: claimSpec(STRATEGY_CLASSES.snapshot, sizePatch("600Mi")) };
  await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "vm", spec));
  const restore = () => cluster.all(PVC).find((one) => one.metadata.name.startsWith("tmp-"));
  cluster.model.isDriverFailing = true;
  await cluster.run(200, restore);
  await deleteDisk(cluster);
  cluster.model.remove(restore());
  cluster.model.isDriverFailing = false;
  assert.deepEqual([await outcome(cluster), strategyOf(cluster)], [DONE, "copy"]);
});
