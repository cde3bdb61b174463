import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { POD_ROLES } from "../../controller/api/pods.ts";
import { podLabels } from "../../controller/plan/common/pod/pod-spec.ts";
import { TRANSFER_PORT } from "../../importer/contract/transfer.ts";

const FILE = new URL("../../deploy/examples/network-policy/workers.yaml", import.meta.url);
const { spec } = load(fs.readFileSync(FILE, "utf8"));

describe("the example NetworkPolicy", () => {
  it("selects every worker, whatever labels it inherits", () => {
    for (const role of Object.values(POD_ROLES))
      assert.partialDeepStrictEqual(podLabels(role, { app: "mine" }, {}), spec.podSelector.matchLabels);
  });

  it("allows connections to a clone's sender in any namespace", () => {
    const [peer] = spec.egress.find(({ ports }) => ports[0].port === TRANSFER_PORT).to;
    assert.deepEqual(peer.namespaceSelector, {});
    assert.partialDeepStrictEqual(podLabels(POD_ROLES.sender, {}, {}), peer.podSelector.matchLabels);
  });
});
