import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { VddkSource } from "../../../../../controller/api/cdi.ts";
import type { Claim } from "../../../../../controller/api/kube.ts";
import { DataVolumeDraft } from "../../../../../controller/plan/data-volume/draft.ts";
import {
  tellUnsupportedClaim,
  unsupportedSource,
} from "../../../../../controller/plan/data-volume/target/unsupported.ts";
import { claim, dataVolume, observed, outline, populatedClaim } from "../../../../support/cluster/objects.ts";

const HTTP = { http: { url: "http://images.example.org/disk.img" } };
const first = { previous: "", current: "one" };
const second = { previous: "one", current: "two" };
const vddk: VddkSource = { url: "https://vcenter.example.org" };

describe("unsupportedSource", () => {
  for (const [what, spec, says] of [
    ["http", { source: HTTP }, undefined],
    ["nothing", {}, undefined],
    ["an upload", { source: { upload: {} } }, undefined],
    ["a DataSource", { sourceRef: { kind: "DataSource", name: "fedora" } }, undefined],
    ["VMware", { source: { vddk } }, /OVA/],
    ["no stage", { source: HTTP, checkpoints: [] }, undefined],
    ["one stage that is the whole", { source: HTTP, checkpoints: [first], finalCheckpoint: true }, undefined],
    ["one stage of several", { source: HTTP, checkpoints: [first] }, /Multi-stage/],
    ["the last stage alone", { source: HTTP, checkpoints: [second], finalCheckpoint: true }, /Multi-stage/],
    ["all stages", { source: HTTP, checkpoints: [first, second], finalCheckpoint: true }, /Multi-stage/],
  ] as const) {
    it(what, () => {
      const said = unsupportedSource(spec);
      if (says === undefined) assert.equal(said, undefined);
      else assert.match(said ?? "", says);
    });
  }
});

describe("tellUnsupportedClaim", () => {
  const unknown = { spec: { dataSourceRef: { apiGroup: "cdi.kubevirt.io", kind: "DataSource", name: "fedora" } } };

  for (const [what, target] of [
    ["asks for nothing", claim()],
    ["is bound", claim({ ...unknown, status: { phase: "Bound" } })],
    ["is going", claim({ ...unknown, metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } })],
    ["is imported into", populatedClaim()],
    ["is for another populator", claim({ spec: { dataSourceRef: { apiGroup: "a.test", kind: "Upload", name: "x" } } })],
  ] as const) {
    it(`says nothing of a claim that ${what}`, () => assert.deepEqual(tellOf(target), []));
  }

  it("says it once, and not where a DataVolume speaks for the claim", () => {
    const target = claim(unknown);
    const draft = new DataVolumeDraft(observed({ target }));
    tellUnsupportedClaim(draft, target);
    assert.deepEqual(outline(draft.actions), ["patch PersistentVolumeClaim fedora", "event SourceNotSupported"]);
    assert.deepEqual(tellOf(draft.now.target ?? assert.fail()), []);
    const spoken = new DataVolumeDraft(observed({ target, dataVolume: dataVolume() }));
    tellUnsupportedClaim(spoken, target);
    assert.deepEqual(spoken.actions, []);
  });
});

function tellOf(target: Claim): string[] {
  const draft = new DataVolumeDraft(observed({ target }));
  tellUnsupportedClaim(draft, target);
  return outline(draft.actions);
}
