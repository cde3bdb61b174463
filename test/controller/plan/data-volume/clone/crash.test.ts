/**
 * Clones and uploads end the same wherever the controller is killed, and whatever is deleted under it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  SOURCE_NAMESPACE,
  STRATEGY_CLASSES,
  assertSucceeded,
  clusterWithSource,
  complaints,
  leftovers,
  runToRest,
  transferInto,
} from "../../../../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, NAME, NAMESPACE } from "../../../../support/cluster/objects.ts";

const LARGER = { resources: { requests: { storage: "2Gi" } } };
const pvc = (namespace) => ({ pvc: { namespace, name: "source" } });
const snapshot = (namespace) => ({ snapshot: { namespace, name: "snapshot" } });
const RESTORING = "CloneFromSnapshotSourceInProgress";

const SCENARIOS = [
  {
    name: "snapshot, growing",
    make: (ns) => transferInto(CSI_CLASS, pvc(ns), LARGER),
    phases: ["SnapshotForSmartCloneInProgress", RESTORING, "PrepClaimInProgress"],
  },
  {
    name: "csi-clone",
    make: (ns) => transferInto(STRATEGY_CLASSES["csi-clone"], pvc(ns)),
    phases: ["CSICloneInProgress"],
  },
  { name: "copy", make: (ns) => transferInto(STRATEGY_CLASSES.copy, pvc(ns)), phases: ["CloneInProgress"] },
  {
    name: "copy in place",
    make: (ns) => transferInto(LOCAL_CLASS, pvc(ns)),
    phases: ["CloneScheduled", "CloneInProgress"],
  },
  { name: "restore", make: (ns) => transferInto(CSI_CLASS, snapshot(ns)), phases: [RESTORING] },
  {
    name: "copy of a snapshot",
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
    const result = runToRest(cluster, { grant: { namespace }, disturb: (at) => disturb(at, cluster) });
    assert.equal(cluster.contentOf("pvc-source-uid") ?? "image", "image", "the source was written to");
    return { cluster, ...result };
  };

  describe(`${name}, ${namespace === NAMESPACE ? "within a namespace" : "across namespaces"}`, () => {
    const undisturbed = run();
    const everywhere = (disturb, check) => {
      for (let step = 0; step < undisturbed.changes; step++) {
        check(run((at, cluster) => at === step && disturb(cluster)).cluster, `before change ${step}`);
      }
    };
    const remove = (test) => (cluster) =>
      cluster
        .all()
        .filter(test)
        .forEach((object) => cluster.remove(object));

    it("goes through its phases", () => {
      assertSucceeded(undisturbed.cluster);
      assert.deepEqual(
        undisturbed.phases.filter((phase) => phases.includes(phase)),
        phases,
      );
      assert.equal(undisturbed.cluster.emptyPatches, 0);
    });

    it("survives the controller's death", () => everywhere(() => true, assertSucceeded));

    const temporary = [
      ...new Set(undisturbed.cluster.created.map((line) => line.replace(/-mt\w{6}$/, "").replace(/uid-\d+/, ""))),
    ].filter((line) => /^(Pod|Secret)| (tmp|prime)-/.test(line));
    for (const prefix of temporary) {
      it(`survives the deletion of ${prefix}`, () => {
        everywhere(
          remove(({ kind, metadata }) =>
            `${kind} ${metadata.name}`.replace(/uid-\d+(?=-source-pod)/, "").startsWith(prefix),
          ),
          assertSucceeded,
        );
      });
    }

    it("starts again when the target is deleted", () => {
      everywhere(
        remove(({ kind, metadata }) => kind === "PersistentVolumeClaim" && metadata.name === NAME),
        assertSucceeded,
      );
    });

    it("leaves nothing when the DataVolume is deleted", () => {
      everywhere(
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

    it("succeeds or says why when the source is deleted, and lets the source go", () => {
      everywhere(
        remove(({ metadata }) => ["source", "snapshot"].includes(metadata.name)),
        (cluster, what) => {
          assert.equal(cluster.find("PersistentVolumeClaim", "source"), undefined, what);
          if (!complaints(cluster).includes("CloneWithoutSource")) assertSucceeded(cluster, what);
        },
      );
    });
  });
}
