/**
 * Workers that are OOMKilled or evicted: what the DataVolume reports, and that another worker finishes the import.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pod } from "../../../controller/api/kube.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { clusterWithController, withSettings } from "./controller.ts";
import { slowly, withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const MIB = 1024 * 1024;
/** A container starts with it, and Node.js does not. */
const TOO_LITTLE = "24M";

// One at a time, because the memory limit of the first test applies to every worker.
describe("a killed worker", { skip }, () => {
  const cluster = clusterWithController();

  it("is replaced by one that uses direct I/O after OOMKilled", async () => {
    const disk = baseDisk(4 * MIB);
    await withServedImages(cluster, async ({ imports, urlOf, write }) => {
      write("disk", disk);
      // Lifting the limit replaces a failing worker, so it stays until the kill has been reported.
      const podResourceRequirements = { limits: { memory: TOO_LITTLE }, requests: { memory: "1M" } };
      await withSettings(cluster, { podResourceRequirements }, async () => {
        await imports.start("disk", { http: { url: urlOf("disk") } });
        const worker = await imports.untilWorker("disk");
        assert.deepEqual(environmentOf(worker, "CACHE_MODE"), [""]);
        await imports.untilStopped("disk", "OOMKilled", /./);
        await imports.untilEvent("disk", "Warning OOMKilled: ");
        const next = await imports.untilWorker("disk", ({ metadata }) => metadata.uid !== worker.metadata.uid);
        assert.deepEqual(environmentOf(next, "CACHE_MODE"), ["TRYNONE"]);
      });
      await imports.untilSucceeded("disk");
      await imports.holds("disk", disk);
    });
  });

  it("is replaced after an eviction for ephemeral storage, and the import succeeds once the limit is gone", async () => {
    const disk = baseDisk(MIB);
    // Half a minute on one connection: the kubelet checks log sizes every ten seconds.
    const slow = slowly(32 * 1024);
    await withServedImages(
      cluster,
      async ({ imports, urlOf, write }) => {
        write("disk", disk);
        const limit = { type: "Container", default: { "ephemeral-storage": "1" } };
        await imports.create("limitranges", { metadata: { name: "no-room" }, spec: { limits: [limit] } });
        await imports.start("disk", { http: { url: urlOf("disk") } });
        const worker = await imports.untilWorker("disk");
        const message = /ephemeral/;
        const { status } = await imports.untilStopped("disk", "Evicted", message);
        assert.equal(status?.phase, "ImportScheduled");
        await imports.untilEvent("disk", "Warning Evicted: ", message);
        // That event reports a change of phase. There is none if the kubelet evicts a worker that is still starting.
        const first = (await imports.events("disk")).find((event) => /^\w+ (ImportInProgress|Evicted):/.test(event));
        if (first.includes("ImportInProgress"))
          await imports.untilEvent("disk", "Warning ImportFailed: Failed to import into PVC disk");
        await imports.remove("limitranges", "no-room");
        await imports.untilWorker("disk", ({ metadata }) => metadata.uid !== worker.metadata.uid);
        await imports.untilSucceeded("disk");
        await imports.holds("disk", disk);
      },
      slow,
    );
  });
});

function environmentOf({ spec }: Pod, name: string): readonly string[] {
  const all = spec.containers.flatMap(({ env = [] }) => env);
  return all.filter((variable) => variable.name === name).map(({ value }) => value ?? "");
}
