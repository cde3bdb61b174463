import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DataVolume, VddkSource } from "../../../../../controller/api/cdi.ts";
import type { Claim } from "../../../../../controller/api/kube.ts";
import { DataVolumeDraft } from "../../../../../controller/plan/data-volume/draft.ts";
import {
  reportUnsupportedClaim,
  unsupportedOverlays,
  unsupportedSource,
} from "../../../../../controller/plan/data-volume/target/unsupported.ts";
import { claim, dataVolume, observed, outline, populatedClaim } from "../../../../support/cluster/objects.ts";

const HTTP = { http: { url: "http://images.example.org/disk.img" } };
const first = { previous: "", current: "one" };
const second = { previous: "one", current: "two" };
const imageio = { url: "https://engine.example.org", diskId: "d" };
const vddk: VddkSource = { url: "https://vcenter.example.org" };

describe("unsupportedSource", () => {
  for (const [what, spec, expected] of [
    ["accepts an http source", { source: HTTP }, undefined],
    ["accepts a spec without a source", {}, undefined],
    ["accepts an upload", { source: { upload: {} } }, undefined],
    ["accepts a sourceRef", { sourceRef: { kind: "DataSource", name: "fedora" } }, undefined],
    ["accepts a VMware source", { source: { vddk } }, undefined],
    ["accepts a VMware snapshot", { source: { vddk }, checkpoints: [first], finalCheckpoint: true }, undefined],
    ["accepts stages of oVirt", { source: { imageio }, checkpoints: [first, second] }, undefined],
    ["refuses a checkpoint that comes back", { source: { vddk }, checkpoints: [first, second, first] }, /no other has/],
    ["accepts an empty list of checkpoints", { source: HTTP, checkpoints: [] }, undefined],
    ["accepts a single, final checkpoint", { source: HTTP, checkpoints: [first], finalCheckpoint: true }, undefined],
    ["refuses a checkpoint that is not final", { source: HTTP, checkpoints: [first] }, /Multi-stage/],
    [
      "refuses a final checkpoint that has a predecessor",
      { source: HTTP, checkpoints: [second], finalCheckpoint: true },
      /Multi-stage/,
    ],
    ["refuses two checkpoints", { source: HTTP, checkpoints: [first, second], finalCheckpoint: true }, /Multi-stage/],
  ] as const) {
    it(what, () => {
      const message = unsupportedSource(spec);
      if (expected === undefined) assert.equal(message, undefined);
      else assert.match(message ?? "", expected);
    });
  }
});

describe("unsupportedOverlays", () => {
  it("refuses the annotation on every source that would ignore it", () => {
    const annotated = dataVolume({ annotations: { "decant.dev/overlays": "mon.qcow2" } });
    const messageFor = (spec: DataVolume["spec"]): string | undefined => unsupportedOverlays({ ...annotated, spec });
    for (const source of [HTTP, { s3: HTTP.http }, { gcs: HTTP.http }]) assert.equal(messageFor({ source }), undefined);
    for (const source of [{ upload: {} }, { blank: {} }, { vddk }, { pvc: { namespace: "a", name: "b" } }])
      assert.match(messageFor({ source }) ?? "", /needs an http, s3 or gcs source/);
    assert.notEqual(messageFor({ sourceRef: { kind: "DataSource", name: "fedora" } }), undefined);
    assert.equal(unsupportedOverlays({ ...dataVolume(), spec: { source: { upload: {} } } }), undefined);
  });
});

describe("reportUnsupportedClaim", () => {
  const unknown = { spec: { dataSourceRef: { apiGroup: "cdi.kubevirt.io", kind: "DataSource", name: "fedora" } } };

  for (const [what, target] of [
    ["has no data source", claim()],
    ["is bound", claim({ ...unknown, status: { phase: "Bound" } })],
    ["is being deleted", claim({ ...unknown, metadata: { deletionTimestamp: "2026-09-01T12:00:00Z" } })],
    ["refers to a VolumeImportSource", populatedClaim()],
    ["is for another populator", claim({ spec: { dataSourceRef: { apiGroup: "a.test", kind: "Upload", name: "x" } } })],
  ] as const) {
    it(`does not warn on a PVC that ${what}`, () => assert.deepEqual(actionsFor(target), []));
  }

  it("emits SourceNotSupported once, and only on a PVC without a DataVolume", () => {
    const target = claim(unknown);
    const draft = new DataVolumeDraft(observed({ target }));
    reportUnsupportedClaim(draft, target);
    assert.deepEqual(outline(draft.actions), ["patch PersistentVolumeClaim fedora", "event SourceNotSupported"]);
    assert.deepEqual(actionsFor(draft.observed.target ?? assert.fail()), []);
    const withDataVolume = new DataVolumeDraft(observed({ target, dataVolume: dataVolume() }));
    reportUnsupportedClaim(withDataVolume, target);
    assert.deepEqual(withDataVolume.actions, []);
  });
});

function actionsFor(target: Claim): string[] {
  const draft = new DataVolumeDraft(observed({ target }));
  reportUnsupportedClaim(draft, target);
  return outline(draft.actions);
}
