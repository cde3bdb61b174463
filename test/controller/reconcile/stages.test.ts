/**
 * Multi-stage imports, with the real reconciler on the model.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, GROUP } from "../../../controller/api/names.ts";
import { hasScratch } from "../../../controller/plan/data-volume/worker/ending.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN, VELERO } from "../../support/cluster/simulation/model-api.ts";
import {
  PVC,
  TEAM,
  cdiObject,
  claimIn,
  claimSpec,
  dataVolumeIn,
  resize,
  stateOf,
} from "../../support/cluster/simulation/objects.ts";
import { messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { backUp, deleteOrphaning } from "../../support/cluster/simulation/other-programs.ts";
import {
  IMAGEIO,
  IN_PLACE,
  VDDK,
  WarmMigration,
  changeIdOf,
  variable,
} from "../../support/cluster/simulation/warm-migration.ts";

const PATHS = Object.entries({ "in place": IN_PLACE, "with a prime": {} });
const ADOPT = { [ANNOTATIONS.allowClaimAdoption]: "true" };
const failure = (code) => ({ message: `failed [${code}]`, code, terminal: true });
const checkpointAnnotations = ({ metadata: { annotations } }) =>
  Object.keys(annotations).filter((name) => /checkpoint|last-stage/.test(name));

/** A migration whose first stage is copied. */
async function paused(annotations: object = IN_PLACE, source: object = VDDK, className = CSI_CLASS) {
  const warm = new WarmMigration(source);
  await warm.start(annotations, className);
  await warm.assertCopied();
  return warm;
}

async function stateAtRest({ cluster }) {
  await cluster.settle(20);
  return stateOf(vm(cluster));
}

describe("a multi-stage import", () => {
  for (const [path, annotations] of PATHS) {
    for (const [kind, source] of Object.entries({ vSphere: VDDK, oVirt: IMAGEIO })) {
      it(`pauses after each stage from ${kind}, and succeeds after the final one, ${path}`, async () => {
        const warm = await paused(annotations, source);
        const { cluster } = warm;
        const { name } = warm.claim.metadata;
        await warm.append();
        await warm.assertCopied();
        assert.deepEqual([vm(cluster).status.phase, vm(cluster).status.progress], ["Paused", "100.0%"]);
        assert.equal(target(cluster).status.phase, annotations === IN_PLACE ? "Bound" : "Pending");
        const copied = checkpointAnnotations(target(cluster)).filter((one) => one.includes("copied"));
        assert.deepEqual(copied, [`${GROUP}/storage.checkpoint.copied.snapshot-2`]);
        await warm.append(true);
        assert.deepEqual(await outcome(cluster), ["Succeeded", "snapshot-3"]);
        assert.deepEqual(checkpointAnnotations(target(cluster)), [ANNOTATIONS.checkpointDone]);
        assert.deepEqual(
          warm.pods.map((pod) => [pod.metadata.name, variable(pod, "IMPORTER_FINAL_CHECKPOINT")]),
          [1, 2, 3].map((at) => [`importer-${name}-checkpoint-snapshot-${at}`, String(at === 3)]),
        );
        const given = warm.pods.map((pod) => JSON.parse(variable(pod, "DECANT_LAST_STAGE") ?? "{}"));
        assert.deepEqual(
          given.map(({ checkpoint, size }) => [checkpoint, size]),
          [[undefined, undefined], ...[1, 2].map((at) => [`snapshot-${at}`, 2 ** 20])],
        );
        assert.deepEqual([cluster.all("Pod"), cluster.all(PVC).length], [[], 1]);
        const ends = cluster.events.flatMap(
          (event) => /^(Warning.*|Normal Import(Paused|Succeeded))/.exec(event)?.[1] ?? [],
        );
        assert.deepEqual(ends, ["Normal ImportPaused", "Normal ImportPaused", "Normal ImportSucceeded"]);
      });
    }

    it(`lets a running stage finish when checkpoints are appended, ${path}`, async () => {
      const warm = new WarmMigration(IMAGEIO);
      warm.isHeld = true;
      await warm.start({ ...annotations, [ANNOTATIONS.podRetain]: "true" });
      await warm.cluster.settle();
      await warm.append();
      await warm.append(true);
      await warm.cluster.settle();
      warm.isHeld = false;
      await warm.assertCopied();
      assert.deepEqual([warm.pods.length, warm.cluster.all("Pod").length], [3, 3], "each pod is retained");
      assert.doesNotMatch(warm.cluster.events.join("\n"), /Warning/);
    });

    it(`refuses a delta that does not follow the last stage, until it is corrected, ${path}`, async () => {
      const warm = await paused(annotations);
      const [first] = warm.checkpoints;
      await warm.append(true, { previous: changeIdOf("snapshot-0") });
      assert.equal(await stateAtRest(warm), "CheckpointNotValid");
      assert.match(messages(warm.cluster), /since "52 de\/snapshot-0", but the volume holds "snapshot-1"/);
      assert.deepEqual([warm.isCopied, warm.pods.length], [false, 1]);
      await warm.list([first, { previous: "snapshot-1", current: "snapshot-2" }], true);
      assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-2"]);
    });

    it(`refuses a delta as the first stage, even with copied annotations on the DataVolume, ${path}`, async () => {
      const warm = new WarmMigration();
      warm.checkpoints = [{ previous: "snapshot-1", current: "snapshot-2" }];
      await warm.start({ ...annotations, [`${ANNOTATIONS.checkpointCopied}snapshot-1`]: "x" });
      assert.deepEqual([await stateAtRest(warm), warm.pods], ["CheckpointNotValid", []]);
    });

    for (const code of ["TARGET_TOO_SMALL", "TARGET_NO_SPACE"]) {
      it(`keeps the copy when its size is raised after a delta's ${code}, ${path}`, async () => {
        const warm = await paused(annotations);
        warm.failure = failure(code);
        await warm.append();
        await warm.cluster.settle();
        await resize(warm.cluster, vm(warm.cluster), "2Gi");
        assert.equal(await stateAtRest(warm), "Error");
        assert.deepEqual(warm.cluster.model.destroyed, []);
        assert.doesNotMatch(messages(warm.cluster), /delete/);
        warm.failure = undefined;
        await warm.cluster.annotate(vm(warm.cluster), { [ANNOTATIONS.retry]: "1" });
        await warm.assertCopied();
      });
    }

    it(`says that a checkpoint after the final one is not copied, ${path}`, async () => {
      const warm = await paused(annotations);
      await warm.append(true);
      assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-2"]);
      assert.notEqual(vm(warm.cluster).status.reason, "ChangeIgnored");
      await warm.append(true);
      assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-2"]);
      assert.equal(vm(warm.cluster).status.reason, "ChangeIgnored");
      assert.match(messages(warm.cluster), /the last one listed was not copied/);
    });

    it(`goes on under a new DataVolume of the same disk, but not of another, ${path}`, async () => {
      const warm = await paused(annotations);
      const { cluster } = warm;
      await warm.append();
      await warm.assertCopied();
      await deleteOrphaning(cluster, vm(cluster));
      const other = { source: { vddk: { ...VDDK.vddk, uuid: "2" } }, checkpoints: warm.checkpoints };
      await start(cluster, other, CSI_CLASS, { annotations: { ...ADOPT, ...warm.address } });
      assert.equal(await stateAtRest(warm), "ErrClaimNotFilled");
      cluster.model.remove(vm(cluster));
      await warm.start({ ...annotations, ...ADOPT });
      await warm.assertCopied();
      await warm.append(true);
      assert.deepEqual([await outcome(cluster), warm.pods.length], [["Succeeded", "snapshot-3"], 3]);
    });
  }

  it("refuses a delta on a PVC that a backup has restored, and copies the whole disk if asked", async () => {
    const warm = await paused({ ...IN_PLACE, ...ADOPT });
    const { cluster } = warm;
    const backup = backUp([target(cluster), vm(cluster)], false);
    cluster.model.remove(vm(cluster));
    await cluster.settle();
    for (const object of backup)
      await cluster.api.create(VELERO, { ...object, spec: { ...object.spec, volumeName: undefined } });
    await cluster.settle();
    await warm.append();
    assert.deepEqual([await stateAtRest(warm), warm.pods.length], ["CheckpointNotValid", 1]);
    await warm.list([warm.checkpoints[0], { previous: "", current: "snapshot-2" }]);
    await warm.assertCopied();
    assert.equal(variable(warm.pods[1], "DECANT_LAST_STAGE"), undefined);
  });

  it("stays paused if only finalCheckpoint is set, and is not finished by a stage that is final no more", async () => {
    const warm = await paused();
    await warm.list(warm.checkpoints, true);
    assert.equal(await stateAtRest(warm), "Paused");
    warm.isHeld = true;
    await warm.append(true);
    await warm.cluster.settle();
    await warm.append(true);
    await warm.cluster.settle();
    warm.isHeld = false;
    assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-3"]);
  });

  it("follows a shortened list, but not an old one or one that repeats a checkpoint", async () => {
    const warm = await paused();
    await warm.append();
    await warm.assertCopied();
    const [first, second] = warm.checkpoints;
    const third = { previous: "snapshot-2", current: "snapshot-3" };
    for (const list of [
      [first],
      [first, second, { ...third, current: "snapshot-1" }],
      [second, { ...third, current: "" }],
    ]) {
      await warm.list(list);
      assert.deepEqual([await stateAtRest(warm), warm.pods.length], ["CheckpointNotValid", 2]);
    }
    await warm.list([third, third], true);
    assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-3"]);
  });

  for (const [kind, source, started, replaces] of [
    ["a delta of vSphere", VDDK, {}, true],
    ["a delta of oVirt", IMAGEIO, {}, false],
    ["a whole copy", VDDK, { previous: "" }, false],
  ] as const) {
    it(`${replaces ? "replaces" : "does not replace"} ${kind} that has failed with another snapshot's delta`, async () => {
      const warm = await paused(IN_PLACE, source);
      warm.failure = failure("FORMAT_CORRUPT");
      await warm.append(false, started);
      await warm.cluster.settle();
      warm.failure = undefined;
      await warm.list([warm.checkpoints[0], { previous: "snapshot-1", current: "snapshot-3" }]);
      assert.equal(await stateAtRest(warm), replaces ? "Paused" : "Error");
    });
  }

  it("names pods and annotations validly after any snapshot", async () => {
    const warm = new WarmMigration();
    warm.checkpoints = [{ previous: "", current: "Before the Upgrade" }];
    await warm.start(IN_PLACE);
    assert.equal(await stateAtRest(warm), "Paused");
    assert.match(warm.pods[0].metadata.name, /^importer-vm-checkpoint-[0-9a-f]{16}$/);
    assert.match(checkpointAnnotations(warm.claim).join(" "), /copied\.[0-9a-f]{16}\b/);
    await warm.append(true);
    assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-2"]);
  });

  it("retains the final stage's pod, whose phase lags behind its exit", async () => {
    const warm = await paused({ ...IN_PLACE, [ANNOTATIONS.podRetain]: "true" });
    const { cluster } = warm;
    await warm.append(true);
    await cluster.run(100, () => cluster.all("Pod")[1]?.status.containerStatuses?.[0].state.terminated !== undefined);
    cluster.model.isNodeLost = true;
    assert.equal(await stateAtRest(warm), "Succeeded");
    const { metadata, status } = cluster.all("Pod")[1];
    assert.deepEqual([status.phase, metadata.deletionTimestamp], ["Running", undefined]);
  });

  it("deletes a retained pod whose scratch PVC the next stage may need", async () => {
    const warm = new WarmMigration(IMAGEIO);
    const { endingOf } = warm.cluster.model;
    warm.cluster.model.endingOf = (pod) =>
      hasScratch(pod) ? endingOf(pod) : { message: '{"scratchSpaceRequired":true}' };
    await warm.start({ ...IN_PLACE, [ANNOTATIONS.podRetain]: "true" });
    await warm.assertCopied();
    await warm.append();
    await warm.assertCopied();
  });

  it("applies no delta to a disk that the user has declared finished", async () => {
    const warm = await paused();
    await warm.cluster.annotate(warm.claim, { [ANNOTATIONS.populatedFor]: "vm" });
    await warm.append();
    assert.deepEqual(await outcome(warm.cluster), ["Succeeded", "snapshot-1"]);
    assert.equal(warm.claim.metadata.annotations[ANNOTATIONS.checkpointCurrent], "snapshot-1");
  });

  it("keeps a prime whose target is bound to another volume", async () => {
    const warm = await paused({});
    const { cluster } = warm;
    await cluster.annotate(target(cluster), { [ANNOTATIONS.populatedFor]: "vm" });
    const spec = { claimRef: target(cluster).metadata, capacity: { storage: "1Gi" } };
    await cluster.api.create(ADMIN, { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "other" }, spec });
    await cluster.settle();
    assert.deepEqual([target(cluster).spec.volumeName, cluster.contentOf(warm.claim)], ["other", "snapshot-1"]);
  });

  it("keeps the warnings of earlier stages", async () => {
    const warm = await paused();
    await warm.cluster.annotate(warm.claim, { [ANNOTATIONS.warnings]: "DISK_TRUNCATED" });
    await warm.append(true);
    await warm.assertCopied();
    assert.equal(warm.claim.metadata.annotations[ANNOTATIONS.warnings], "DISK_TRUNCATED");
  });

  it("keeps a prime whose node is deleted, and applies the next delta on another", async () => {
    const warm = new WarmMigration();
    await warm.start({ [ANNOTATIONS.selectedNode]: "node-1" }, WAITING_CSI_CLASS);
    await warm.assertCopied();
    await warm.cluster.annotate(vm(warm.cluster), { [ANNOTATIONS.selectedNode]: null });
    const { uid } = warm.claim.metadata;
    warm.cluster.model.deleteNode();
    await warm.append();
    await warm.assertCopied();
    assert.deepEqual([warm.claim.metadata.uid, warm.cluster.model.destroyed], [uid, []]);
  });

  it("follows a VolumeImportSource without a DataVolume, and keeps its prime if that is created again", async () => {
    const warm = new WarmMigration();
    const { cluster, checkpoints } = warm;
    const create = async (list, finalCheckpoint) => {
      const spec = { source: VDDK, targetClaim: "vm", checkpoints: list, finalCheckpoint };
      await cluster.api.create(ADMIN, cdiObject("VolumeImportSource", TEAM, "stages", spec));
      await cluster.settle();
    };
    const dataSourceRef = { apiGroup: GROUP, kind: "VolumeImportSource", name: "stages" };
    await cluster.api.create(
      ADMIN,
      claimIn(TEAM, "vm", claimSpec(CSI_CLASS, { dataSourceRef }), { annotations: warm.address }),
    );
    await create(checkpoints, false);
    assert.match(cluster.events.at(-1), /^Normal ImportPaused/);
    warm.isHeld = true;
    const all = [...checkpoints, { previous: "snapshot-1", current: "snapshot-2" }];
    await cluster.patch(cluster.find("VolumeImportSource", TEAM, "stages"), {
      spec: { checkpoints: all, finalCheckpoint: true },
    });
    await cluster.settle();
    cluster.model.remove(cluster.find("VolumeImportSource", TEAM, "stages"));
    await create(all, true);
    warm.isHeld = false;
    await cluster.settle();
    assert.deepEqual([cluster.contentOf(cluster.find(PVC, TEAM, "vm")), warm.pods.length], ["snapshot-2", 2]);
  });

  for (const [when, isMarked, final, pods] of [
    ["between two stages", true, false, 1],
    ["before it has marked a stage as copied", false, false, 2],
    ["before it has marked the import as done", true, true, 0],
  ] as const) {
    it(`goes on where CDI has stopped ${when}`, async () => {
      const warm = await paused(IN_PLACE, VDDK, LOCAL_CLASS);
      await warm.cluster.annotate(warm.claim, {
        [ANNOTATIONS.lastStage]: null,
        [ANNOTATIONS.checkpointFinal]: String(final),
        [`${ANNOTATIONS.checkpointCopied}snapshot-1`]: isMarked ? "uid" : null,
      });
      if (!final) await warm.append(true);
      assert.deepEqual([await outcome(warm.cluster), warm.pods.length - 1], [["Succeeded", warm.last], pods]);
    });
  }

  it("trusts the first delta after storage offload, and checks the next", async () => {
    const warm = new WarmMigration();
    const { cluster } = warm;
    const annotations = {
      [ANNOTATIONS.importSource]: "vddk",
      [ANNOTATIONS.importEndpoint]: VDDK.vddk.url,
      [ANNOTATIONS.importUuid]: VDDK.vddk.uuid,
      [ANNOTATIONS.importBackingFile]: VDDK.vddk.backingFile,
      [ANNOTATIONS.importThumbprint]: "AA:BB",
      [ANNOTATIONS.podPhase]: "Succeeded",
      [ANNOTATIONS.checkpointCurrent]: "snapshot-1",
      [ANNOTATIONS.checkpointPrevious]: "",
      [ANNOTATIONS.checkpointFinal]: "false",
      [`${ANNOTATIONS.checkpointCopied}snapshot-1`]: "xcopy-initial-offload",
      [ANNOTATIONS.importPodName]: "xcopy-initial-offload",
    };
    const dataSourceRef = { apiGroup: "forklift.konveyor.io", kind: "VSphereXcopyVolumePopulator", name: "vm" };
    await cluster.api.create(ADMIN, claimIn(TEAM, "vm", claimSpec(CSI_CLASS, { dataSourceRef }), { annotations }));
    await warm.start({ ...ADOPT, [ANNOTATIONS.prePopulated]: "true" });
    assert.equal(await stateAtRest(warm), "Pending");
    assert.equal(target(cluster).metadata.ownerReferences[0].kind, "DataVolume");
    await cluster.annotate(vm(cluster), { [ANNOTATIONS.allowClaimAdoption]: "false" });
    await warm.append();
    assert.deepEqual([await stateAtRest(warm), warm.pods], ["Pending", []], "a delta waits for the first copy");
    await warm.list(warm.checkpoints.slice(0, 1));
    const spec = {
      claimRef: target(cluster).metadata,
      persistentVolumeReclaimPolicy: "Retain",
      capacity: { storage: "1Gi" },
    };
    await cluster.api.create(ADMIN, { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "array" }, spec });
    await cluster.settle();
    warm.fill(target(cluster), "snapshot-1");
    await warm.assertCopied();
    assert.deepEqual(warm.pods, []);
    await warm.append();
    await warm.assertCopied();
    const { checkpoints } = warm;
    await warm.append(true, { previous: changeIdOf("snapshot-1") });
    assert.equal(await stateAtRest(warm), "CheckpointNotValid");
    warm.checkpoints = checkpoints;
    await warm.append(true);
    assert.deepEqual(await outcome(cluster), ["Succeeded", "snapshot-3"]);
  });
});

describe("the NBD export of a vddk source", () => {
  it("is needed by a warm migration, which reports ErrClaimNotValid at once without it", async () => {
    const warm = new WarmMigration();
    await warm.start({ [ANNOTATIONS.nbdConnection]: "" });
    assert.deepEqual([await stateAtRest(warm), warm.cluster.all(PVC)], ["ErrClaimNotValid", []]);
    assert.match(messages(warm.cluster), /copy appliance/);
    await warm.swapPorts();
    await warm.assertCopied();
    await warm.cluster.annotate(vm(warm.cluster), { [ANNOTATIONS.nbdConnection]: null });
    assert.equal(await stateAtRest(warm), "SourceNotSupported");
  });

  for (const uri of [
    "nbds://appliance.example.org",
    "nbd+unix:///?socket=/s",
    "nbd://",
    "https://u:hunter2@a.example.org",
  ]) {
    it(`is refused as ${uri}`, async () => {
      const warm = new WarmMigration();
      await warm.start({ [ANNOTATIONS.nbdConnection]: uri });
      assert.deepEqual([await stateAtRest(warm), warm.pods], ["InvalidVddkNbdConnection", []]);
      assert.doesNotMatch(messages(warm.cluster), /hunter2/);
      await warm.swapPorts();
      await warm.assertCopied();
    });
  }

  it("reaches a cold import with CDI's three files, and is no part of its request", async () => {
    const warm = new WarmMigration();
    const nbd = { [ANNOTATIONS.nbdConnection]: "nbds://appliance.example.org", [ANNOTATIONS.nbdTlsSecret]: "tls" };
    for (const [name, annotations] of Object.entries({ nbd, plain: {} }))
      await warm.cluster.api.create(ADMIN, dataVolumeIn(TEAM, name, { source: VDDK }, CSI_CLASS, annotations));
    warm.isHeld = true;
    await warm.cluster.settle();
    const pod = warm.pods.find(
      (one) => variable(one, "IMPORTER_VDDK_NBD_CONNECTION") === nbd[ANNOTATIONS.nbdConnection],
    );
    const { name, secret } = pod.spec.volumes.at(-1);
    const items = ["ca-cert.pem", "client-cert.pem", "client-key.pem"].map((key) => ({ key, path: key }));
    assert.deepEqual(secret, { secretName: "tls", items });
    assert.deepEqual(pod.spec.containers[0].volumeMounts.at(-1), { name, mountPath: "/nbd-certs" });
    // This is the hash that 0.17.0 gives the same request.
    assert.deepEqual(
      warm.pods.map(({ metadata }) => metadata.annotations[ANNOTATIONS.requestHash]),
      ["3e71d5f37e5fb882", "3e71d5f37e5fb882"],
    );
    await warm.cluster.annotate(vm(warm.cluster, "nbd"), { [ANNOTATIONS.nbdTlsSecret]: "other" });
    await warm.cluster.patch(warm.cluster.find("Pod", TEAM, pod.metadata.name), {
      status: { conditions: [{ type: "PodReadyToStartContainers", status: "False" }] },
    });
    await warm.cluster.settle();
    assert.equal(warm.pods.at(-1).spec.volumes.at(-1).secret.secretName, "other");
  });

  for (const [path, annotations] of PATHS) {
    it(`replaces a worker whose port has changed, even if it has just succeeded, ${path}`, async () => {
      const warm = await paused(annotations);
      warm.isHeld = true;
      await warm.append();
      await warm.cluster.settle();
      await warm.swapPorts();
      warm.isHeld = false;
      warm.cluster.runWithoutController(10);
      assert.equal(warm.cluster.contentOf(warm.claim), "another disk");
      await warm.assertCopied();
    });
  }

  it("gets a failed stage another attempt when it changes, and repeats no finished one", async () => {
    const warm = await paused();
    await warm.swapPorts();
    warm.failure = failure("USAGE");
    await warm.append();
    assert.deepEqual([await stateAtRest(warm), warm.pods.length], ["Error", 2]);
    warm.failure = undefined;
    await warm.swapPorts();
    await warm.assertCopied();
  });
});
