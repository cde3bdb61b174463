import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, GROUP } from "../../../controller/api/names.ts";
import { overridesOfPod } from "../../../controller/plan/common/pod/environment.ts";
import { findCondition } from "../../../controller/plan/common/condition-times.ts";
import { snapshotOf } from "../../../controller/plan/common/snapshots.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  cdiObject,
  claimIn,
  claimSpec,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
  importOf,
  publish,
  recreateCron,
} from "../../support/cluster/simulation/objects.ts";
import { BASE, IMMEDIATE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const UPLOAD = { source: { upload: {} } };
const warnings = ["FIRST", "OF_A_LATER_RELEASE"].map((code) => ({
  code,
  message: "Preallocation applied ".repeat(60),
}));

async function populate({ api }) {
  await api.create(ADMIN, cdiObject("VolumeImportSource", TEAM, "os", fromUrl("os")));
  const dataSourceRef = { apiGroup: GROUP, kind: "VolumeImportSource", name: "os" };
  await api.create(ADMIN, applyPatch(claimIn(TEAM, "vm"), { spec: { dataSourceRef } }));
}

describe("a worker's warnings", () => {
  for (const [title, kind, create] of [
    ["an import in place", "DataVolume", (cluster) => start(cluster, fromUrl("os"), LOCAL_CLASS)],
    ["an upload", "DataVolume", (cluster) => start(cluster, UPLOAD, CSI_CLASS, { annotations: IMMEDIATE })],
    ["a PVC that a populator fills", PVC, populate],
  ] as const)
    it(`give one event, and stay on the PVC: ${title}`, async () => {
      const cluster = new SimulatedCluster();
      cluster.model.endingOf = () => ({ message: JSON.stringify({ warnings, message: "Import Complete" }) });
      await create(cluster);
      await cluster.settle(10);
      cluster.restart();
      await cluster.settle(10);
      const events = cluster.events.filter((event) => event.startsWith("Warning"));
      assert.deepEqual(
        events.map((event) => event.split(":")[0]),
        [`Warning DiskHasWarnings ${kind}`],
      );
      assert.match(events[0], /^.{100,1000} \[OF_A_LATER_RELEASE]$/);
      const { annotations } = cluster.find(PVC, TEAM, "vm").metadata;
      assert.equal(annotations[ANNOTATIONS.warnings], "FIRST,OF_A_LATER_RELEASE");
      assert.equal(annotations[ANNOTATIONS.preallocation], undefined);
    });
});

describe("strict mode", () => {
  for (const value of ["true", "yes", "false"])
    it(`is passed to the worker if the annotation is ${value}`, async () => {
      for (const from of [fromUrl("os"), UPLOAD]) {
        const cluster = new SimulatedCluster();
        cluster.model.imageFor = () => undefined;
        await start(cluster, from, LOCAL_CLASS, { annotations: { [ANNOTATIONS.strict]: value } });
        await cluster.settle();
        assert.equal(overridesOfPod(cluster.all("Pod")[0]).strict, value);
      }
    });
});

const STRICT = { [ANNOTATIONS.strict]: "true" };
const LAX = { [ANNOTATIONS.strict]: "false" };
const codesOf = (object) => object.metadata.annotations[ANNOTATIONS.warnings];
const CLASSES = [...Object.values(STRATEGY_CLASSES), LOCAL_CLASS];

async function warnedSource(codes) {
  const cluster = await goldenCluster();
  await cluster.annotate(cluster.find(PVC, GOLDEN, "base"), { [ANNOTATIONS.warnings]: codes });
  return cluster;
}

describe("a clone of a disk with warnings", () => {
  for (const className of CLASSES) {
    it(`keeps their valid codes in class ${className}`, async () => {
      const cluster = await warnedSource("QCOW2_CORRUPT,<b>secret</b>");
      await start(cluster, fromClaim("base"), className);
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.equal(codesOf(target(cluster)), "QCOW2_CORRUPT");
      assert.match(findCondition(vm(cluster).status.conditions, "Ready").message, /warnings: QCOW2_CORRUPT$/);
      assert.equal(cluster.events.filter((event) => event.includes("DiskHasWarnings")).length, 1);
    });

    it(`copies nothing while it is strict, in class ${className}`, async () => {
      const cluster = await warnedSource("QCOW2_CORRUPT");
      const from = cluster.model.created.length;
      await start(cluster, fromClaim("base"), className, { annotations: STRICT });
      assert.equal((await outcome(cluster))[0], "CloneValidationFailed");
      assert.deepEqual(
        cluster.model.created.slice(from).filter((one) => !one.endsWith(" vm")),
        [],
      );
      assert.match(messages(cluster), /QCOW2_CORRUPT.*set the annotation decant.dev\/strict to "false"/);
      await cluster.annotate(vm(cluster), LAX);
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.notEqual(findCondition(vm(cluster).status.conditions, "Ready").reason, "ChangeIgnored");
    });
  }

  it("does not ask for a first consumer while it is refused", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    const spec = { ...fromClaim("base"), pvc: claimSpec(WAITING_CSI_CLASS) };
    await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec, { annotations: STRICT }));
    assert.equal((await outcome(cluster))[0], "CloneValidationFailed");
    assert.doesNotMatch(messages(cluster), /first consumer/);
  });

  it("is not refused for a note", async () => {
    const cluster = await warnedSource("RAW_UNRECOGNISED");
    await start(cluster, fromClaim("base"), CSI_CLASS, { annotations: STRICT });
    assert.deepEqual([...(await outcome(cluster)), codesOf(target(cluster))], ["Succeeded", BASE, "RAW_UNRECOGNISED"]);
  });

  it("gets them through a user's snapshot of the PVC", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "own" }, "base", undefined));
    await start(cluster, { source: { snapshot: { namespace: GOLDEN, name: "own" } } });
    assert.deepEqual([...(await outcome(cluster)), codesOf(target(cluster))], ["Succeeded", BASE, "QCOW2_CORRUPT"]);
  });

  it("stays refused when the PVC of a user's snapshot is deleted", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "own" }, "base", undefined));
    await start(cluster, { source: { snapshot: { namespace: GOLDEN, name: "own" } } }, CSI_CLASS, {
      annotations: STRICT,
    });
    await cluster.settle();
    cluster.model.remove(vm(cluster, "base"));
    assert.deepEqual(
      [(await outcome(cluster))[0], codesOf(target(cluster))],
      ["CloneValidationFailed", "QCOW2_CORRUPT"],
    );
  });

  it("drops them when its DataSource has moved on to a sound snapshot", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "own" }, "secret", undefined));
    const dataSource = await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "os", fromClaim("base")));
    await start(cluster, fromDataSource("os"), CSI_CLASS, { namespace: GOLDEN, annotations: STRICT });
    await cluster.settle();
    await cluster.patch(dataSource, { spec: { source: { pvc: null, snapshot: { namespace: GOLDEN, name: "own" } } } });
    for (const name of ["secret", "base"]) {
      cluster.model.remove(vm(cluster, name));
      await cluster.settle();
    }
    assert.deepEqual([(await outcome(cluster))[0], codesOf(target(cluster))], ["Succeeded", undefined]);
  });

  it("says how to get its DataSource's sound source if that does not fit", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    const dataSource = await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "os", fromClaim("base")));
    await start(cluster, fromDataSource("os"), CSI_CLASS, { namespace: GOLDEN, annotations: STRICT });
    await cluster.settle();
    await cluster.patch(cluster.find(PVC, GOLDEN, "secret"), { spec: { resources: { requests: { storage: "2Gi" } } } });
    await cluster.patch(dataSource, { spec: fromClaim("secret") });
    assert.equal((await outcome(cluster))[0], "CloneValidationFailed");
    assert.match(messages(cluster), /current source, create the DataVolume again/);
  });

  it("does not get them from a newer PVC that has the name of the snapshot's source", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "own" }, "base", undefined));
    await cluster.settle();
    cluster.model.remove(vm(cluster, "base"));
    await cluster.settle();
    const annotations = { [ANNOTATIONS.warnings]: "QCOW2_CORRUPT" };
    await cluster.api.create(ADMIN, claimIn(GOLDEN, "base", undefined, { annotations }));
    await start(cluster, { source: { snapshot: { namespace: GOLDEN, name: "own" } } });
    assert.deepEqual([...(await outcome(cluster)), codesOf(target(cluster))], ["Succeeded", BASE, undefined]);
  });

  it("keeps them if the source is deleted once its snapshot is taken", async () => {
    const cluster = await warnedSource("QCOW2_CORRUPT");
    await start(cluster, fromClaim("base"));
    await cluster.run(200, () => cluster.writes.at(-1)?.includes("create PersistentVolumeClaim tmp-"));
    cluster.model.remove(vm(cluster, "base"));
    assert.deepEqual([...(await outcome(cluster)), codesOf(target(cluster))], ["Succeeded", BASE, "QCOW2_CORRUPT"]);
  });
});

for (const format of ["pvc", "snapshot"])
  describe(`a cron that keeps its import as a ${format}`, () => {
    const kept = (cluster) => cluster.find(format === "pvc" ? PVC : "VolumeSnapshot", GOLDEN, importOf(1));
    const served = (cluster) => cluster.find("DataSource", GOLDEN, "os").spec.source[format]?.name;

    async function imported(found) {
      const cluster = await goldenCluster({}, [], format);
      cluster.model.endingOf = () => ({ message: JSON.stringify({ warnings: found, message: "Import Complete" }) });
      await publish(cluster, 1);
      await cluster.settle();
      cluster.model.endingOf = () => undefined;
      return cluster;
    }

    async function recreated(cluster, annotations) {
      cluster.model.imageFor = () => undefined;
      await recreateCron(cluster, { metadata: { annotations } });
      await cluster.settle();
      return [served(cluster), cluster.all("Pod").length];
    }

    it("passes the import's warnings to its clones", async () => {
      const cluster = await imported([{ code: "QCOW2_CORRUPT" }]);
      await start(cluster, fromDataSource("os"));
      assert.equal((await outcome(cluster))[0], "Succeeded");
      assert.deepEqual([kept(cluster), target(cluster)].map(codesOf), ["QCOW2_CORRUPT", "QCOW2_CORRUPT"]);
    });

    async function corrected(namespace, className = CSI_CLASS) {
      const cluster = await imported([{ code: "QCOW2_CORRUPT" }]);
      await start(cluster, fromDataSource("os"), className, { namespace, annotations: STRICT });
      assert.equal((await outcome(cluster))[0], "CloneValidationFailed");
      assert.doesNotMatch(messages(cluster), /current source/);
      await publish(cluster, 2);
      return cluster;
    }

    async function assertHasCorrection(cluster) {
      const [state, content] = await outcome(cluster);
      assert.deepEqual([state, codesOf(target(cluster))], ["Succeeded", undefined]);
      assert.match(content, /sha256:20/);
    }

    for (const className of CLASSES)
      it(`gives its corrected import to a refused strict clone in class ${className}`, async () => {
        await assertHasCorrection(await corrected(GOLDEN, className));
      });

    it("has a refused strict clone in another namespace ask for a new grant", async () => {
      const cluster = await corrected(TEAM);
      assert.equal((await outcome(cluster))[0], "CloneValidationFailed");
      assert.match(messages(cluster), /current source, a user with that permission can .* to "renew"/);
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.cloneGrant]: "renew" });
      await assertHasCorrection(cluster);
    });

    it("leaves a waiting clone that is not strict with its source", async () => {
      const cluster = await imported([{ code: "QCOW2_CORRUPT" }]);
      await start(cluster, fromDataSource("os"), WAITING_CSI_CLASS, { namespace: GOLDEN });
      await cluster.settle();
      await publish(cluster, 2);
      await cluster.settle();
      await cluster.annotate(vm(cluster), IMMEDIATE);
      assert.match((await outcome(cluster))[1], /sha256:10/);
    });

    it("keeps serving a sound import when it is created again with another strict setting", async () => {
      const cluster = await imported([{ code: "RAW_UNRECOGNISED" }]);
      for (const annotations of [STRICT, LAX])
        assert.deepEqual(await recreated(cluster, annotations), [importOf(1), 0]);
    });

    it("stops serving an import with a warning when it becomes strict", async () => {
      assert.deepEqual(await recreated(await imported([{ code: "QCOW2_CORRUPT" }]), STRICT), [undefined, 1]);
    });

    it("does not take an unfinished import for a sound one", async () => {
      const cluster = await goldenCluster({}, [], format);
      cluster.model.imageFor = () => undefined;
      await publish(cluster, 1);
      await cluster.settle();
      const claimUid = () => cluster.find(PVC, GOLDEN, importOf(1)).metadata.uid;
      const lax = claimUid();
      await recreated(cluster, STRICT);
      assert.notEqual(claimUid(), lax);
      assert.equal(overridesOfPod(cluster.all("Pod")[0]).strict, "true");
    });

    it("stops serving an import of an earlier release, which may have lost its warnings", async () => {
      const cluster = await imported([]);
      await cluster.annotate(kept(cluster), { [ANNOTATIONS.recordsWarnings]: null });
      assert.deepEqual(await recreated(cluster, STRICT), [undefined, 1]);
    });
  });

describe("setting strict to false", () => {
  const sizeless = { ...fromUrl("os"), storage: claimSpec(CSI_CLASS, { resources: {} }) };
  for (const [title, spec, annotations, isKept] of [
    ["an import", { ...fromUrl("os"), pvc: claimSpec() }, {}, true],
    ["a strict import", { ...fromUrl("os"), pvc: claimSpec() }, STRICT, true],
    ["a measurement", sizeless, {}, true],
    ["an upload", { ...UPLOAD, pvc: claimSpec() }, {}, true],
    ["a strict upload", { ...UPLOAD, pvc: claimSpec() }, STRICT, false],
  ] as const)
    it(`${isKept ? "keeps" : "replaces"} the running pod of ${title}`, async () => {
      const cluster = new SimulatedCluster();
      cluster.model.imageFor = () => undefined;
      await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, "vm", spec, { annotations }));
      await cluster.settle();
      const { uid } = cluster.all("Pod")[0].metadata;
      await cluster.annotate(vm(cluster), LAX);
      await cluster.settle();
      assert.equal(cluster.all("Pod")[0].metadata.uid === uid, isKept);
    });

  it("imports again if the strict worker then refuses the disk", async () => {
    const cluster = new SimulatedCluster();
    cluster.model.imageFor = () => undefined;
    await start(cluster, fromUrl("os"), CSI_CLASS, { annotations: STRICT });
    await cluster.settle();
    await cluster.annotate(vm(cluster), LAX);
    await cluster.settle();
    cluster.model.imageFor = (pod) => (overridesOfPod(pod).strict === "true" ? "broken" : "image");
    assert.deepEqual(await outcome(cluster), ["Succeeded", "image"]);
  });
});
