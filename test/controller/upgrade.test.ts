/**
 * stored-by-0.1.0-first-build.jsonl holds the objects that this controller left in a fake cluster. It must never be regenerated.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../controller/api/names.ts";
import { isWrite, withFakeCluster } from "../support/cluster/fake-cluster.ts";
import { NAMESPACE } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";

const STORED = fs
  .readFileSync(path.join(import.meta.dirname, "stored-by-0.1.0-first-build.jsonl"), "utf8")
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));

describe("an upgrade from 0.1.0", () => {
  it("finishes running and waiting imports, and changes no finished disk or edited setting", async () => {
    await withFakeCluster(async ({ server, nodes }) => {
      for (const object of STORED) server.load(object);
      const controller = startController(server.connect());
      const statusOf = (name) => server.find("DataVolume", name, NAMESPACE)["status"];
      const succeed = async (...names) =>
        await until(
          () => names.every((name) => statusOf(name).phase === "Succeeded"),
          () => JSON.stringify(names.map(statusOf)),
        );
      await succeed("finished", "finished-in-place", "running", "running-in-place");
      await until(
        () => JSON.stringify(statusOf("foreign-clone")).includes("CloneUnauthorized"),
        () => JSON.stringify(statusOf("foreign-clone")),
      );
      assert.equal(statusOf("waiting").phase, "PendingPopulation");
      server.update(server.find("PersistentVolumeClaim", "waiting", NAMESPACE), {
        metadata: { annotations: { [ANNOTATIONS.selectedNode]: "node-1" } },
      });
      await succeed("waiting");
      await controller.stop();

      const writes = server.calls.filter(isWrite);
      const ofFinished = writes.filter(({ name }) => name.startsWith("finished"));
      assert.deepEqual(
        ofFinished
          .map(({ name, body }) => [
            name,
            body["status"]?.conditions?.[0].type ??
              Object.keys(body["status"] ?? body["spec"] ?? body["metadata"].annotations).join(),
          ])
          .sort((a, b) => String(a).localeCompare(String(b))),
        [
          ["finished-in-place", "decant.dev/Populated"],
          ["finished-in-place", ANNOTATIONS.sizedFor],
          ["finished-in-place", "reason"],
          ["finished", ANNOTATIONS.sizedFor],
          ["finished", "reason"],
        ],
      );
      assert.equal(
        writes.filter(({ verb, name }) => verb === "create" && name.startsWith("importer-")).length,
        1,
        "running workers stay",
      );
      assert.ok(server.find("PersistentVolumeClaim", "clone", NAMESPACE), "a clone within its namespace starts");
      assert.equal(server.find("PersistentVolumeClaim", "foreign-clone", NAMESPACE), undefined);
      assert.deepEqual(nodes.destroyed, []);
      for (const { kind, metadata, spec } of STORED.filter((object) =>
        ["CDIConfig", "StorageProfile"].includes(object.kind),
      )) {
        assert.deepEqual(server.find(kind, metadata.name)["spec"], spec);
      }
    });
  });
});
