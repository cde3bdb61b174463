import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { GROUP } from "../../../controller/api/names.ts";
import { withFakeCluster } from "../../support/cluster/fake-cluster.ts";
import { startController, until } from "../../support/cluster/run-controller.ts";

describe("installCrds", () => {
  it("logs a terminating CRD once while it waits", async () => {
    await withFakeCluster(async ({ server }) => {
      const name = `cdis.${GROUP}`;
      const metadata = {
        finalizers: ["customresourcecleanup.apiextensions.k8s.io"],
        deletionTimestamp: "2026-09-01T12:00:00Z",
      };
      server.update(server.find("CustomResourceDefinition", name), { metadata });
      let gets = 0;
      const onCall = (verb, _, subject) => void (gets += Number(verb === "get" && subject.name === name));
      const controller = startController(server.connect(), { onCall });
      await until(
        () => gets >= 3,
        () => `${gets} gets`,
      );
      await controller.stop();
      const warnings = controller.lines.filter(({ msg }) => msg === "waiting for a terminating CRD");
      assert.deepEqual(
        warnings.map((line) => line.name),
        [name],
      );
    });
  });
});
