import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, GROUP } from "../../../../../controller/api/names.ts";
import { chooseStrategy } from "../../../../../controller/plan/data-volume/clone/strategy.ts";
import { planDataVolume } from "../../../../../controller/plan/data-volume/plan-data-volume.ts";
import { SNAPSHOT_CLASS, clusterWithSource } from "../../../../support/cluster/clone-run.ts";
import {
  CSI_PROVISIONER,
  NAMESPACE,
  claim,
  facts,
  storageClass,
  storageProfile,
  volumeOf,
} from "../../../../support/cluster/objects.ts";
import { observeAmong } from "../../../../support/cluster/observe-objects.ts";

const OTHER = "other.example.org";
const GIB = 1024 ** 3;

function choose({
  target = {},
  source = {},
  driver = CSI_PROVISIONER,
  profiles = {},
  expands = false,
  snapshot,
  ...cluster
}) {
  const object = claim({
    name: "source",
    spec: { storageClassName: "from", ...source },
    status: { phase: "Bound", capacity: { storage: "1Gi" } },
  });
  const found =
    snapshot === undefined
      ? { kind: "pvc", object, volume: volumeOf(object, { spec: { csi: { driver } } }) }
      : { kind: "snapshot", object: { metadata: {} }, restoreSize: GIB, content: { spec: { driver, ...snapshot } } };
  const dataSourceRef = { apiGroup: GROUP, kind: "VolumeCloneSource", name: "x" };
  const { strategy, fallback } = chooseStrategy(
    found,
    claim({ spec: { dataSourceRef, ...target } }),
    facts({
      storageClasses: [storageClass({ allowVolumeExpansion: expands }), storageClass({ name: "from" })],
      snapshotClasses: [SNAPSHOT_CLASS, { ...SNAPSHOT_CLASS, metadata: { name: "spare" } }],
      profiles: Object.entries(profiles).map(([name, status]) => storageProfile(name, { status })),
      ...cluster,
    }),
  );
  return [strategy, fallback?.reason].filter(Boolean).join(" ");
}

const larger = { resources: { requests: { storage: "2Gi" } } };
const cloning = { csi: { cloneStrategy: "csi-clone" } };
const override = (cloneStrategyOverride) => ({ spec: { cloneStrategyOverride } });

describe("chooseStrategy", () => {
  for (const [name, given, expected] of [
    ["by default, also between classes of one driver", {}, "snapshot"],
    ["as the target's profile says", { profiles: cloning }, "csi-clone"],
    ["whatever the source's profile says", { profiles: { from: { cloneStrategy: "copy" } } }, "snapshot"],
    ["as the CDI object overrides", { profiles: cloning, cdi: override("copy") }, "copy"],
    ["a chosen copy needs no reason", { profiles: { csi: { cloneStrategy: "copy" } }, driver: OTHER }, "copy"],
    ["without a populator", { target: { dataSourceRef: undefined } }, "copy NoPopulator"],
    ["without a snapshot class", { snapshotClasses: [] }, "copy NoVolumeSnapshotClass"],
    [
      "with a snapshot class of another driver",
      { snapshotClasses: [{ ...SNAPSHOT_CLASS, driver: OTHER }] },
      "copy NoVolumeSnapshotClass",
    ],
    [
      "with profiles that disagree",
      { profiles: { csi: { snapshotClass: "snapshots" }, from: { snapshotClass: "spare" } } },
      "copy NoVolumeSnapshotClass",
    ],
    [
      "with profiles that agree",
      { profiles: { csi: { snapshotClass: "spare" }, from: { snapshotClass: "spare" } } },
      "snapshot",
    ],
    ["a snapshot between drivers", { driver: OTHER }, "copy NoVolumeSnapshotClass"],
    ["a CSI clone between drivers", { profiles: cloning, driver: OTHER }, "copy IncompatibleProvisioners"],
    ["between volume modes", { source: { volumeMode: "Block" } }, "copy IncompatibleVolumeModes"],
    ["to a larger volume that cannot expand", { target: larger }, "copy NoVolumeExpansion"],
    ["to a larger volume that can", { target: larger, expands: true }, "snapshot"],
    ["from a snapshot, whatever is preferred", { snapshot: {}, profiles: cloning, cdi: override("copy") }, "snapshot"],
    ["from another driver's snapshot", { snapshot: {}, driver: OTHER }, "copy NoProvisionerMatch"],
    ["from a snapshot to a larger volume", { snapshot: {}, target: larger }, "copy NoVolumeExpansion"],
    ["from a snapshot to a larger volume that can expand", { snapshot: {}, target: larger, expands: true }, "snapshot"],
    ["from a snapshot of a device", { snapshot: { sourceVolumeMode: "Block" } }, "copy IncompatibleVolumeModes"],
    [
      "from a snapshot of unknown mode to a device",
      { snapshot: {}, target: { volumeMode: "Block" } },
      "copy IncompatibleVolumeModes",
    ],
  ] as const) {
    it(`${name}: ${expected}`, () => assert.equal(choose(given), expected));
  }
});

describe("before a strategy is chosen", () => {
  for (const [name, spec, said] of [
    ["a class that is not set is waited for", { storageClassName: undefined }, undefined],
    ["an empty class is an error", { storageClassName: "" }, /no storage class/],
    ["an unknown class is an error", { storageClassName: "unknown" }, /does not exist/],
    ["a smaller target is an error", { resources: { requests: { storage: "1Mi" } } }, /1048576 < 1073741824 bytes/],
  ] as const) {
    it(name, () => {
      const cluster = clusterWithSource(NAMESPACE);
      const annotations = {
        [ANNOTATIONS.cloneSource]: `pvc/${NAMESPACE}/source`,
        [ANNOTATIONS.writtenOn]: "target-uid",
      };
      const dataSourceRef = { apiGroup: GROUP, kind: "VolumeCloneSource", name: "x" };
      const actions = planDataVolume(
        observeAmong([...cluster.all(), claim({ annotations, spec: { dataSourceRef, ...spec } })], cluster.now),
      );
      assert.deepEqual(
        actions.filter((action) => action.do === "create"),
        [],
      );
      const warning = actions.find((action) => action.do === "event");
      if (said === undefined) assert.equal(warning, undefined);
      else assert.match(warning.message, said);
    });
  }
});
