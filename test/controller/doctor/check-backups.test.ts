import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CACHED_KINDS, CUSTOM_RESOURCE_DEFINITION } from "../../../controller/api/kinds.ts";
import { checkCluster } from "../../../controller/doctor/check-cluster.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";

const VELERO = "backups.velero.io";

/** The checks of a cluster that has only a cron of each of these formats. */
async function checksOf(formats: readonly string[], findVelero: () => object | undefined) {
  const crons = formats.map((sourceFormat) => ({
    metadata: { namespace: "golden", name: sourceFormat },
    spec: { schedule: "", template: { spec: { source: { registry: {} } } } },
    status: { sourceFormat },
  }));
  const client = {
    dryRun: async () => undefined,
    list: async (kind) => ({ items: kind === CACHED_KINDS.DataImportCron ? crons : [] }),
    find: async (kind, name) => (kind === CUSTOM_RESOURCE_DEFINITION && name === VELERO ? findVelero() : undefined),
  };
  return (await checkCluster(client as any, new Date())).flatMap(({ checks }) => checks);
}

const installed = () => ({ metadata: { name: VELERO } });
const absent = () => undefined;

describe("the doctor's advice on Velero", () => {
  it("names the crons that keep snapshots, and is no problem", async () => {
    const advice = (await checksOf(["pvc", "snapshot"], installed)).find(({ name }) => name === "Velero");
    assert.match(advice?.found ?? "", /DataImportCrons golden\/snapshot\. Set dataImportCronSourceFormat: pvc/);
    assert.equal(advice?.remedy, undefined);
  });

  it("is absent without Velero, without snapshots, or without the permission to look", async () => {
    const forbidden = () => {
      throw new ApiError(403, "Forbidden", "denied");
    };
    const plain = await checksOf([], absent);
    assert.deepEqual(await checksOf(["snapshot"], absent), plain);
    assert.deepEqual(await checksOf(["pvc"], installed), plain);
    assert.deepEqual(await checksOf(["snapshot"], forbidden), plain);
  });
});
