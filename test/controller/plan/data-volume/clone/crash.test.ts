/**
 * Clones and uploads reach the same final state wherever the controller is killed or an object is deleted.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  SOURCE_NAMESPACE,
  STRATEGY_CLASSES,
  assertSucceeded,
  clusterWithSource,
  falseConditions,
  leftovers,
  runUntilIdle,
  transferInto,
} from "../../../../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, NAME, NAMESPACE } from "../../../../support/cluster/objects.ts";

const LARGER = { resources: { requests: { storage: "2Gi" } } };
const pvc = (namespace) => ({ pvc: { namespace, name: "source" } });
const snapshot = (namespace) => ({ snapshot: { namespace, name: "snapshot" } });
const RESTORING = "CloneFromSnapshotSourceInProgress";

const SCENARIOS = [
  {
    name: "snapshot clone to a larger PVC",
    make: (ns) => transferInto(CSI_CLASS, pvc(ns), LARGER),
    phases: ["SnapshotForSmartCloneInProgress", RESTORING, "PrepClaimInProgress"],
  },
  {
    name: "CSI clone",
    make: (ns) => transferInto(STRATEGY_CLASSES["csi-clone"], pvc(ns)),
    phases: ["CSICloneInProgress"],
  },
  {
    name: "host-assisted clone",
    make: (ns) => transferInto(STRATEGY_CLASSES.copy, pvc(ns)),
    phases: ["CloneInProgress"],
  },
  {
    name: "host-assisted clone in place",
    make: (ns) => transferInto(LOCAL_CLASS, pvc(ns)),
    phases: ["CloneScheduled", "CloneInProgress"],
  },
  { name: "restore of a snapshot", make: (ns) => transferInto(CSI_CLASS, snapshot(ns)), phases: [RESTORING] },
  {
    name: "host-assisted clone of a snapshot",
    make: (ns) => transferInto(CSI_CLASS, snapshot(ns), { volumeMode: "Block" }),
    phases: [RESTORING, "CloneInProgress"],
  },
].flatMap((scenario) => [NAMESPACE, SOURCE_NAMESPACE].map((namespace) => ({ ...scenario, namespace })));

const UPLOADS = [CSI_CLASS, LOCAL_CLASS].map((className) => ({
  name: `upload to ${className}`,
  namespace: NAMESPACE,
  make: () => transferInto(className, { upload: {} }),
  phases: ["UploadScheduled", "UploadReady"],
}));

for (const { name, namespace, make, phases } of [...SCENARIOS, ...UPLOADS]) {
  const run = (disturb = (_at, _cluster) => false) => {
    const cluster = clusterWithSource(namespace);
    cluster.do({ do: "create", object: make(namespace) });
    const result = runUntilIdle(cluster, { grant: { namespace }, disturb: (at) => disturb(at, cluster) });
    assert.equal(cluster.contentOf("pvc-source-uid") ?? "image", "image", "the source was written to");
    return { cluster, ...result };
  };

  describe(`${name}, ${namespace === NAMESPACE ? "within a namespace" : "across namespaces"}`, () => {
    const undisturbed = run();
    const atEveryStep = (disturb, check) => {
      for (let step = 0; step < undisturbed.changes; step++) {
        check(run((at, cluster) => at === step && disturb(cluster)).cluster, `before change ${step}`);
      }
    };
    const remove = (test) => (cluster) =>
      cluster
        .all()
        .filter(test)
        .forEach((object) => cluster.remove(object));

    it("goes through its phases in order and succeeds", () => {
      assertSucceeded(undisturbed.cluster);
      assert.deepEqual(
        undisturbed.phases.filter((phase) => phases.includes(phase)),
        phases,
      );
      assert.equal(undisturbed.cluster.emptyPatches, 0);
    });

    it("succeeds when the controller is killed before any one write", () => atEveryStep(() => true, assertSucceeded));

    const temporary = [
      ...new Set(undisturbed.cluster.created.map((line) => line.replace(/-mt\w{6}$/, "").replace(/uid-\d+/, ""))),
    ].filter((line) => /^(Pod|Secret)| (tmp|prime)-/.test(line));
    for (const prefix of temporary) {
      it(`succeeds when ${prefix} is deleted at any step`, () => {
        atEveryStep(
          remove(({ kind, metadata }) =>
            `${kind} ${metadata.name}`.replace(/uid-\d+(?=-source-pod)/, "").startsWith(prefix),
          ),
          assertSucceeded,
        );
      });
    }

    it("succeeds when the target PVC is deleted at any step", () => {
      atEveryStep(
        remove(({ kind, metadata }) => kind === "PersistentVolumeClaim" && metadata.name === NAME),
        assertSucceeded,
      );
    });

    it("leaves no objects or PVs behind when the DataVolume is deleted at any step", () => {
      atEveryStep(
        remove(({ kind }) => kind === "DataVolume"),
        (cluster, what) => {
          assert.deepEqual(leftovers(cluster), [], what);
          assert.deepEqual(
            cluster
              .all()
              .filter(({ kind }) => kind === "PersistentVolume")
              .map(({ metadata }) => metadata.name),
            ["pvc-source-uid"],
            what,
          );
        },
      );
    });

    it("succeeds or reports CloneWithoutSource when the source is deleted, and does not block the deletion", () => {
      atEveryStep(
        remove(({ metadata }) => ["source", "snapshot"].includes(metadata.name)),
        (cluster, what) => {
          assert.equal(cluster.find("PersistentVolumeClaim", "source"), undefined, what);
          if (!falseConditions(cluster).includes("CloneWithoutSource")) assertSucceeded(cluster, what);
        },
      );
    });
  });
}
