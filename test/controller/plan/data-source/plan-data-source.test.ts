import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { lookUpDataSource } from "../../../../controller/api/clone-source.ts";
import { applyPatch } from "../../../../controller/api/merge-patch.ts";
import { API_VERSION, LABELS } from "../../../../controller/api/names.ts";
import { ClusterCache } from "../../../../controller/kube/cache.ts";
import { snapshotOf } from "../../../../controller/plan/common/snapshots.ts";
import { planDataSource } from "../../../../controller/plan/data-source/plan-data-source.ts";
import { NAME, NAMESPACE, claim, dataVolume } from "../../../support/cluster/objects.ts";

const place = (name, namespace = NAMESPACE) => ({ namespace, name });
const dataSource = (name, source) => ({
  apiVersion: API_VERSION,
  kind: "DataSource",
  metadata: { namespace: NAMESPACE, name, uid: `${name}-uid` },
  spec: { source },
});
const snapshot = (readyToUse) => ({
  ...snapshotOf({ ...place("snap"), uid: "snap-uid" }, NAME, undefined),
  status: { readyToUse },
});
const PVC = { pvc: place(NAME) };
const NEXT = { dataSource: place("next") };

function planned(source, ...objects) {
  const cache = new ClusterCache();
  for (const object of objects) cache.apply(object);
  const before = { ...dataSource("os", source), status: { source: { snapshot: place("written-by-a-tenant") } } };
  const plan = (dataSource) =>
    planDataSource({
      dataSource,
      source: lookUpDataSource(dataSource, cache),
      mayObserveSource: true,
      lookup: cache,
      now: new Date(),
    });
  const after = plan(before).reduce((object, { patch }) => applyPatch(object, patch), before);
  assert.deepEqual(plan(after), [], "a second plan changes nothing");
  return after;
}

describe("planDataSource", () => {
  for (const [name, source, objects, reason, resolved] of [
    ["an existing PVC", PVC, [claim()], "Ready", PVC],
    ["a PVC reference with an empty namespace", { pvc: place(NAME, "") }, [claim()], "Ready", PVC],
    ["a finished DataVolume", PVC, [claim(), dataVolume({ status: { phase: "Succeeded" } })], "Ready", PVC],
    [
      "an unfinished DataVolume",
      PVC,
      [claim(), dataVolume({ status: { phase: "ImportInProgress" } })],
      "ImportInProgress",
    ],
    [
      "a bound PVC that a pending DataVolume has not adopted yet",
      PVC,
      [claim({ status: { phase: "Bound" } }), dataVolume({ status: { phase: "Pending" } })],
      "Ready",
      PVC,
    ],
    ["a missing PVC", PVC, [], "NotFound"],
    ["a ready snapshot", { snapshot: place("snap") }, [snapshot(true)], "Ready", { snapshot: place("snap") }],
    ["a snapshot that is not ready", { snapshot: place("snap") }, [snapshot(false)], "SnapshotNotReady"],
    ["an empty source", {}, [], "NoSource"],
    ["another DataSource", NEXT, [claim(), dataSource("next", PVC)], "Ready", PVC],
    [
      "a chain of two DataSource references",
      NEXT,
      [dataSource("next", { dataSource: place("os") })],
      "MaxReferenceDepthReached",
    ],
    ["itself", { dataSource: place("os") }, [], "SelfReference"],
    ["a DataSource in another namespace", { dataSource: place("next", "other") }, [], "CrossNamespaceReference"],
  ] as const) {
    it(`reports ${reason} for ${name}`, () => {
      const { status } = planned(source, ...objects);
      assert.deepEqual([status.conditions[0].reason, status.source], [reason, resolved]);
    });
  }

  it("copies KubeVirt's labels, but none from another namespace", () => {
    const described = { "instancetype.kubevirt.io/default-preference": "fedora" };
    const labels = { ...described, team: "a", [LABELS.dataImportCron]: "other" };
    assert.deepEqual(planned(PVC, claim({ labels })).metadata.labels, described);
    assert.equal(
      planned({ pvc: place(NAME, "other") }, claim({ labels, metadata: { namespace: "other" } })).metadata.labels,
      undefined,
    );
  });
});
