/**
 * Edits of a DataImportCron's schedule and retention.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { PVC, claimSpec, fromClaim, goldenCluster, importOf } from "../../support/cluster/simulation/objects.ts";

const cronOf = (cluster) => cluster.all("DataImportCron")[0];
const imports = (cluster) =>
  cluster
    .all(PVC)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name.startsWith("os-"));

async function edit(cluster, spec) {
  await cluster.patch(cronOf(cluster), { spec });
  await cluster.settle();
}

describe("an edited DataImportCron", () => {
  it("follows its new schedule at once, also one of 0.4.0", async () => {
    const template = { spec: { ...fromClaim("base"), pvc: claimSpec() } };
    const cluster = await goldenCluster({ template, schedule: "61 * * * *" });
    const annotation = (key) => cronOf(cluster).metadata.annotations[ANNOTATIONS[key]];
    const polled = annotation("lastCronTime");
    await cluster.annotate(cronOf(cluster), { [ANNOTATIONS.pollSchedule]: null });
    await cluster.settle();
    assert.equal(annotation("lastCronTime"), polled);
    assert.match(annotation("pollError"), /not valid/);
    await edit(cluster, { schedule: "5 4 3 2 *" });
    assert.match(annotation("nextCronTime"), /-02-03T04:05:00Z$/);
    assert.equal(annotation("pollError"), undefined);
  });

  it("keeps fewer imports", async () => {
    const cluster = await goldenCluster({}, [1, 2]);
    await edit(cluster, { importsToKeep: 1 });
    assert.deepEqual(imports(cluster), [importOf(2)]);
  });

  it("leaves its imports and DataSource behind after the retentionPolicy None is withdrawn", async () => {
    const cluster = await goldenCluster({ retentionPolicy: "None" }, [1]);
    await edit(cluster, { retentionPolicy: "All" });
    cluster.model.remove(cronOf(cluster));
    await cluster.settle();
    assert.deepEqual([imports(cluster), cluster.all("DataSource").length], [[importOf(1)], 1]);
  });
});
