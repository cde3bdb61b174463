/**
 * A worker annotation that does not affect the disk.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { CSI_CLASS } from "../../support/cluster/objects.ts";
import { fromUrl } from "../../support/cluster/simulation/objects.ts";
import { messages, start, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

describe("an edit of decant.dev/stall-timeout", () => {
  for (const [title, image, expected] of [
    ["leaves a healthy worker alone", "endless", ["100"]],
    ["replaces a failing worker", "typo", ["200"]],
    ["means nothing to a finished disk", "os", []],
  ] as const) {
    it(title, async () => {
      const cluster = new SimulatedCluster();
      await start(cluster, fromUrl(image), CSI_CLASS, { annotations: { [ANNOTATIONS.stallTimeout]: "100" } });
      await cluster.settle();
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.stallTimeout]: "200" });
      await cluster.settle();
      const variables = cluster.all("Pod").flatMap(({ spec }) => spec.containers[0].env);
      assert.deepEqual(
        variables.filter(({ name }) => name === "DECANT_STALL_SECONDS").map(({ value }) => value),
        expected,
      );
      assert.doesNotMatch(messages(cluster), /stall-timeout/);
    });
  }
});
