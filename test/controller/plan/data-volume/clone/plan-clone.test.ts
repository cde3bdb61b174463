import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { keyOf } from "../../../../../controller/api/action.ts";
import { ANNOTATIONS, LABELS } from "../../../../../controller/api/names.ts";
import { planDataVolume } from "../../../../../controller/plan/data-volume/plan-data-volume.ts";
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
import {
  claim,
  CSI_CLASS,
  dataVolume,
  NAME,
  NAMESPACE,
  outline,
  pod,
  WAITING_CSI_CLASS,
} from "../../../../support/cluster/objects.ts";
import { observeObjects } from "../../../../support/cluster/observe-objects.ts";

const SOURCE = { pvc: { namespace: NAMESPACE, name: "source" } };
const FOREIGN = { pvc: { namespace: SOURCE_NAMESPACE, name: "source" } };
const create = (cluster, object) => cluster.do({ do: "create", object });
const writer = () =>
  pod({
    name: "vm",
    uid: "vm-uid",
    spec: { volumes: [{ name: "disk", persistentVolumeClaim: { claimName: "source" } }] },
  });
const patch = (cluster, object, change) =>
  cluster.do({ do: "patch", object: keyOf(object), uid: object.metadata.uid, patch: change });

describe("a clone from another namespace", () => {
  for (const [what, grant] of [
    ["without a grant, as the first release stored it", undefined],
    [
      "with a grant for another namespace",
      { namespace: "other", source: { kind: "pvc", namespace: "other", name: "source" } },
    ],
    ["with a grant that was used for another PVC", { namespace: SOURCE_NAMESPACE, usedFor: "earlier-uid" }],
    [
      "with a grant for another PVC",
      { namespace: SOURCE_NAMESPACE, source: { kind: "pvc", ...FOREIGN.pvc, name: "other" } },
    ],
    [
      "with a grant for a snapshot of that name",
      { namespace: SOURCE_NAMESPACE, source: { kind: "snapshot", ...FOREIGN.pvc } },
    ],
  ] as const) {
    it(`does not start ${what}`, () => {
      const cluster = clusterWithSource(SOURCE_NAMESPACE);
      create(cluster, transferInto(CSI_CLASS, FOREIGN));
      const before = cluster.created.length;
      runUntilIdle(cluster, { grant });
      assert.match(falseConditions(cluster), /^CloneUnauthorized/);
      assert.deepEqual(cluster.created.slice(before), []);
    });
  }

  it("is not redirected by an edit of the target's annotation", () => {
    const cluster = clusterWithSource(SOURCE_NAMESPACE);
    create(cluster, claim({ name: "own" }));
    while (cluster.step());
    cluster.write(cluster.find("PersistentVolumeClaim", "own").spec.volumeName, "own data");
    create(cluster, transferInto(WAITING_CSI_CLASS, { pvc: { namespace: NAMESPACE, name: "own" } }));
    runUntilIdle(cluster);
    const annotations = {
      [ANNOTATIONS.cloneSource]: `pvc/${SOURCE_NAMESPACE}/source`,
      [ANNOTATIONS.selectedNode]: "node-1",
    };
    patch(cluster, cluster.find("PersistentVolumeClaim", NAME), { metadata: { annotations } });
    runUntilIdle(cluster);
    assert.equal(cluster.contentOf(cluster.find("PersistentVolumeClaim", NAME).spec.volumeName), "own data");
    assert.deepEqual(leftovers(cluster), ["PersistentVolumeClaim own"]);
  });

  it("does not give its pods the tenant's service account, networks or labels", () => {
    const cluster = clusterWithSource(SOURCE_NAMESPACE);
    const { metadata, spec, ...rest } = transferInto(STRATEGY_CLASSES.copy, FOREIGN);
    const chosen = { annotations: { "k8s.v1.cni.cncf.io/networks": "theirs" }, labels: { role: "theirs" } };
    create(cluster, { ...rest, metadata: { ...metadata, ...chosen }, spec: { ...spec, serviceAccountName: "theirs" } });
    const seen = new Map();
    const disturb = () =>
      cluster.all().forEach((object) => object.kind === "Pod" && seen.set(object.metadata.name, object));
    runUntilIdle(cluster, { grant: { namespace: SOURCE_NAMESPACE }, disturb });
    assert.equal(seen.size, 2);
    assert.doesNotMatch(JSON.stringify([...seen.values()]), /theirs/);
  });

  it("does not delete a PVC only because it has the owned-by label", () => {
    const cluster = clusterWithSource(SOURCE_NAMESPACE);
    const marks = {
      labels: { [LABELS.ownedByUid]: "gone" },
      annotations: { [ANNOTATIONS.cloneTarget]: `${NAMESPACE}/${NAME}` },
    };
    patch(cluster, cluster.find("PersistentVolumeClaim", "source"), { metadata: marks });
    assert.equal(runUntilIdle(cluster).changes, 0);
  });
});

describe("a clone's source", () => {
  for (const className of Object.values(STRATEGY_CLASSES)) {
    it(`is waited for while a pod writes it: ${className}`, () => {
      const cluster = clusterWithSource(NAMESPACE);
      create(cluster, writer());
      create(cluster, transferInto(className, SOURCE));
      runUntilIdle(cluster);
      assert.match(falseConditions(cluster), /^CloneSourceInUse: pod images\/vm /);
      cluster.remove(cluster.find("Pod", "vm"));
      runUntilIdle(cluster);
      assertSucceeded(cluster);
    });
  }

  for (const [what, namespace, message] of [
    ["cannot be the target PVC itself", NAMESPACE, /^CloneWithoutSource: A DataVolume cannot clone itself/],
    [
      "may have the target's name in another namespace",
      SOURCE_NAMESPACE,
      /^CloneWithoutSource: The source pvc fedora doesn't exist/,
    ],
  ] as const) {
    it(what, () => {
      const cluster = clusterWithSource(namespace);
      create(cluster, transferInto(CSI_CLASS, { pvc: { namespace, name: NAME } }));
      runUntilIdle(cluster, { grant: { namespace } });
      assert.match(falseConditions(cluster), message);
    });
  }

  it("is reported in CDI's words if it is a VolumeSnapshot that does not exist", () => {
    const cluster = clusterWithSource(NAMESPACE);
    create(cluster, transferInto(CSI_CLASS, { snapshot: { namespace: NAMESPACE, name: "missing" } }));
    runUntilIdle(cluster);
    assert.match(falseConditions(cluster), /^CloneWithoutSource: The source snapshot missing doesn't exist/);
  });

  it("is copied again if a writer appears before the copy is recorded", () => {
    const cluster = clusterWithSource(NAMESPACE);
    create(cluster, transferInto(STRATEGY_CLASSES.copy, SOURCE));
    const disturb = () => {
      const receiver = cluster
        .all()
        .find(({ metadata, status }) => metadata.name.startsWith("cdi-upload") && status?.phase === "Running");
      if (receiver === undefined || cluster.find("Pod", "vm")) return false;
      create(cluster, writer());
      cluster.write("pvc-source-uid", "half");
      return true;
    };
    runUntilIdle(cluster, { disturb });
    assert.match(falseConditions(cluster), /^CloneSourceInUse/);
    cluster.write("pvc-source-uid", "image");
    cluster.remove(cluster.find("Pod", "vm"));
    runUntilIdle(cluster);
    assertSucceeded(cluster);
  });

  it("is waited for while it is being populated", () => {
    const cluster = clusterWithSource(NAMESPACE);
    const annotate = (annotations) =>
      patch(cluster, cluster.find("PersistentVolumeClaim", "source"), { metadata: { annotations } });
    annotate({ [ANNOTATIONS.uploadTarget]: "" });
    create(cluster, transferInto(CSI_CLASS, SOURCE));
    runUntilIdle(cluster);
    assert.match(falseConditions(cluster), /^ImportPVCNotReady: .* not populated yet/);
    annotate({ [ANNOTATIONS.podPhase]: "Succeeded" });
    runUntilIdle(cluster);
    assertSucceeded(cluster);
  });

  it("is mounted by the worker, without a source pod, if it is ReadWriteMany", () => {
    const cluster = clusterWithSource(NAMESPACE);
    patch(cluster, cluster.find("PersistentVolumeClaim", "source"), { spec: { accessModes: ["ReadWriteMany"] } });
    create(cluster, transferInto(STRATEGY_CLASSES.copy, SOURCE));
    runUntilIdle(cluster);
    assertSucceeded(cluster);
    assert.equal(cluster.created.filter((line) => /^(Pod|Secret)/.test(line)).length, 1);
  });

  for (const [size, restoreSize, request] of [
    ["30Gi", "32Gi", "34359738368"],
    ["32Mi", "35569664", "35569664"],
    ["29Gi", "32Gi", "34359738368"],
    ["26Gi", "32Gi", "34359738368"],
    ["500Mi", "1Gi", "1073741824"],
  ] as const) {
    it(`raises a DataVolume of ${size} if it is a snapshot with restoreSize ${restoreSize}`, () => {
      const cluster = clusterWithSource(NAMESPACE);
      patch(cluster, cluster.find("VolumeSnapshot", "snapshot"), { status: { restoreSize } });
      const storage = { ...dataVolume().spec.pvc, resources: { requests: { storage: size } } };
      create(
        cluster,
        dataVolume({ spec: { source: { snapshot: { namespace: NAMESPACE, name: "snapshot" } }, storage } }),
      );
      runUntilIdle(cluster);
      assert.equal(cluster.find("PersistentVolumeClaim", NAME)?.spec.resources.requests.storage, request);
    });
  }

  it("must have the target's content type", () => {
    const cluster = clusterWithSource(NAMESPACE);
    const made = transferInto(CSI_CLASS, SOURCE);
    create(cluster, { ...made, spec: { ...made.spec, contentType: "archive" } });
    runUntilIdle(cluster);
    assert.match(falseConditions(cluster), /^CloneValidationFailed: source contentType \(kubevirt\)/);
  });
});

describe("a clone left over from CDI", () => {
  it("is not copied again once it has succeeded", () => {
    const cluster = clusterWithSource(NAMESPACE);
    const made = { ...transferInto(CSI_CLASS, SOURCE), status: { phase: "Succeeded" } };
    const annotations = {
      [ANNOTATIONS.cloneRequest]: `${NAMESPACE}/source`,
      [ANNOTATIONS.createdForDataVolume]: made.metadata.uid,
    };
    create(cluster, made);
    create(cluster, claim({ owner: made, annotations }));
    while (cluster.step());
    assert.deepEqual(runUntilIdle(cluster).phases, ["Succeeded"]);
    assert.deepEqual(
      cluster.created.filter((line) => line.startsWith("Pod")),
      [],
    );
  });

  it("loses CDI's finalizers and temporary PVC when it is deleted", () => {
    const cluster = clusterWithSource(NAMESPACE);
    const finalizers = ["cdi.kubevirt.io/clonePopulator", "example.org/other"];
    create(cluster, claim({ metadata: { finalizers, deletionTimestamp: "2026-09-01T12:00:00Z" } }));
    create(
      cluster,
      claim({
        name: "tmp-pvc-target-uid",
        labels: { [LABELS.ownedByUid]: "target-uid" },
        metadata: { namespace: SOURCE_NAMESPACE },
      }),
    );
    const [removal, release] = planDataVolume(observeObjects(cluster.all(), cluster.now));
    assert.deepEqual(outline([removal]), ["delete PersistentVolumeClaim tmp-pvc-target-uid"]);
    assert.deepEqual(release.patch, { metadata: { finalizers: ["example.org/other"] } });
  });
});
