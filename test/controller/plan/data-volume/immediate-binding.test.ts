import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../../../controller/api/names.ts";
import { DataVolumeDraft } from "../../../../controller/plan/data-volume/draft.ts";
import { passImmediateBinding } from "../../../../controller/plan/data-volume/immediate-binding.ts";
import {
  IMMEDIATE,
  assertFilled,
  storageDataVolume,
  untilSucceeded,
  withFakeCluster,
} from "../../../support/cluster/fake-cluster.ts";
import { CSI_PROVISIONER, NAME, NAMESPACE, claim, dataVolume, observed } from "../../../support/cluster/objects.ts";
import { startController, until } from "../../../support/cluster/run-controller.ts";
import { ownClaim } from "../../../support/cluster/status-pass.ts";

describe("bind.immediate.requested on an existing DataVolume", () => {
  for (const [provisioner, phase] of [
    [CSI_PROVISIONER, "PendingPopulation"],
    ["rancher.io/local-path", "WaitForFirstConsumer"],
  ]) {
    it(`ends the phase ${phase} without a consumer`, async () => {
      await withFakeCluster(async ({ server, nodes }) => {
        const waiting = { metadata: { name: "waiting" }, provisioner, volumeBindingMode: "WaitForFirstConsumer" };
        server.create({ apiVersion: "storage.k8s.io/v1", kind: "StorageClass", ...waiting });
        server.create(storageDataVolume("waiting"));
        const controller = startController(server.connect());
        try {
          const find = () => server.find("DataVolume", NAME, NAMESPACE);
          await until(
            () => find().status?.phase === phase,
            () => JSON.stringify(find()),
          );
          server.update(find(), { metadata: { annotations: IMMEDIATE } });
          await untilSucceeded(server);
        } finally {
          await controller.stop();
        }
        assertFilled(server, nodes);
      });
    });
  }

  it("patches only a PVC that it owns and that is neither bound nor annotated", () => {
    const owner = dataVolume({ annotations: { [ANNOTATIONS.immediateBind]: "true" } });
    const writes = [
      ownClaim(),
      claim(),
      ownClaim({ status: { phase: "Bound" } }),
      ownClaim({ annotations: IMMEDIATE }),
    ].map((target) => {
      const draft = new DataVolumeDraft(observed({ dataVolume: owner, target }));
      passImmediateBinding(draft);
      return draft.actions.length;
    });
    assert.deepEqual(writes, [1, 0, 0, 0]);
  });
});
