import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, GROUP } from "../../../controller/api/names.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  cdiObject,
  claimIn,
  dataVolumeIn,
  fromUrl,
  stateOf,
} from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, start, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const GIB = 2 ** 30;
const UPLOAD = { source: { upload: {} } };
const scratchClaims = (cluster) =>
  cluster
    .all(PVC)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name.endsWith("-scratch"));

/** Idle uploads of 1Gi, with scratch volumes of so many GiB. */
async function withUploads(
  sizes,
  className = LOCAL_CLASS,
  namespace = TEAM,
  volumeMode = "Filesystem",
  quotaGib = Infinity,
) {
  const cluster = new SimulatedCluster();
  cluster.api.claimQuotas.set(TEAM, quotaGib * GIB);
  cluster.model.imageFor = () => undefined;
  for (const [name, size] of Object.entries<number>(sizes)) {
    const annotations = { ...IMMEDIATE, [ANNOTATIONS.scratchSize]: `${size}Gi` };
    const upload = dataVolumeIn(namespace, name, UPLOAD, className, annotations);
    upload.spec.pvc.volumeMode = volumeMode;
    await cluster.api.create(ADMIN, upload);
  }
  await cluster.settle(1);
  return cluster;
}

/** Adds a disk of 1Gi. */
async function addDisk(cluster, quotaGib, from = fromUrl("os")) {
  cluster.api.claimQuotas.set(TEAM, quotaGib * GIB);
  await start(cluster, from, LOCAL_CLASS);
  await cluster.settle(10);
  return [stateOf(vm(cluster)), ...scratchClaims(cluster)];
}

function rejectDisk(cluster, isRejected, resource, used) {
  const { api } = cluster;
  const create = api.create.bind(api);
  const client = api.client.bind(api);
  const message = `exceeded quota: q, requested: ${resource}=1, used: ${resource}=${used}, limited: ${resource}=${used}`;
  const reject = () => Promise.reject(new ApiError(403, "Forbidden", message));
  api.create = (user, object) => (object.kind === PVC && isRejected() ? reject() : create(user, object));
  api.client = (user) => ({ ...client(user), dryRun: reject });
  cluster.restart();
}

describe("a disk that lacks quota", () => {
  it("takes as few scratch volumes as will do", async () => {
    const cluster = await withUploads({ a: 1, b: 3, c: 2 });
    assert.deepEqual(await addDisk(cluster, 6), ["ImportInProgress", "a-scratch"]);
    assert.match(cluster.events.join(), /NoScratchSpace DataVolume: .*the disk vm needed its quota/);
  });

  for (const ending of ["finished", "deleted"]) {
    it(`gives the scratch volume back once it is ${ending}`, async () => {
      const cluster = await withUploads({ a: 1 });
      cluster.api.claimQuotas.set(TEAM, 3 * GIB);
      await start(cluster, fromUrl("os"));
      await cluster.settle(10);
      assert.deepEqual([stateOf(vm(cluster)), ...scratchClaims(cluster)], ["ImportInProgress"]);
      if (ending === "deleted") cluster.model.remove(vm(cluster));
      else cluster.model.imageFor = ({ metadata }) => (metadata.name.startsWith("importer") ? "image" : undefined);
      await cluster.settle();
      assert.deepEqual([stateOf(vm(cluster, "a")), ...scratchClaims(cluster)], ["UploadReady", "a-scratch"]);
    });
  }

  for (const [name, from, scratchGib, quotaGib, state] of [
    ["an import without room for its own", fromUrl("resized"), 1.25, 5, "ErrExceededQuota"],
    ["an upload without room for its own", UPLOAD, 1.25, 5, "ErrExceededQuota"],
    ["a disk without room for its prime", { source: { blank: {} } }, 1.25, 3.5, "ErrExceededQuota"],
    ["a disk that needs none", { source: { blank: {} } }, 1.25, 5, "Succeeded"],
    ["an upload with room for its own", UPLOAD, 3, 5.5, "UploadReady"],
  ] as const) {
    it(`takes the scratch volume of a block upload only if it is then sure to finish: ${name}`, async () => {
      const cluster = await withUploads({ a: scratchGib }, CSI_CLASS, TEAM, "Block");
      cluster.api.claimQuotas.set(TEAM, quotaGib * GIB);
      await start(cluster, from);
      await cluster.settle(10);
      assert.equal(stateOf(vm(cluster)), state);
      assert.equal(/NoScratchSpace/.test(cluster.events.join()), state !== "ErrExceededQuota");
      cluster.model.imageFor = () => "resized";
      await cluster.settle(20);
      assert.deepEqual(cluster.all("DataVolume").map(stateOf), ["Succeeded", "Succeeded"]);
    });
  }

  it("takes none if it would still not fit, and names them", async () => {
    const cluster = await withUploads({ a: 1, b: 3 });
    assert.deepEqual(await addDisk(cluster, 2), ["ErrExceededQuota", "a-scratch", "b-scratch"]);
    assert.match(messages(cluster), /exceeded quota.*These uploads hold scratch space: a, b\./);
  });

  it("names an upload that fills a prime by its DataVolume", async () => {
    const cluster = await withUploads({ a: 1 }, CSI_CLASS);
    await addDisk(cluster, 2);
    assert.match(messages(cluster), /These uploads hold scratch space: a\./);
  });

  it("passes over a worker that has received data", async () => {
    const cluster = await withUploads({ a: 1, b: 3 });
    cluster.isIdle = ({ metadata }) => metadata.name !== "cdi-upload-b";
    assert.deepEqual(await addDisk(cluster, 6), ["ImportInProgress", "b-scratch"]);
    assert.ok(!cluster.writes.includes("delete Pod cdi-upload-b"));
  });

  it("waits for a worker that cannot be reached", async () => {
    const cluster = await withUploads({ a: 1 });
    cluster.isIdle = () => assert.fail("no route");
    assert.deepEqual(await addDisk(cluster, 2), ["ErrExceededQuota", "a-scratch"]);
    cluster.isIdle = () => true;
    await cluster.settle(10);
    assert.equal(stateOf(vm(cluster)), "ImportInProgress");
  });

  it("takes the scratch volume of a worker that cannot start", async () => {
    const cluster = await withUploads({ a: 1 });
    cluster.model.kubeletError = ({ metadata }) =>
      metadata.name === "cdi-upload-a" ? ["ErrImagePull", "timeout"] : undefined;
    cluster.model.remove(cluster.all("Pod")[0]);
    await cluster.settle(3);
    assert.deepEqual(scratchClaims(cluster), ["a-scratch"]);
    assert.deepEqual(await addDisk(cluster, 2), ["ImportInProgress"]);
  });

  it("gives a waiting client time to start", async () => {
    const cluster = await withUploads({ a: 1 });
    const [{ status }] = cluster.all("Pod");
    await start(cluster, fromUrl("os"), WAITING_CSI_CLASS);
    await cluster.settle();
    cluster.model.now = new Date(status.containerStatuses[0].state.running.startedAt);
    await cluster.annotate(cluster.find(PVC, TEAM, "a-scratch"), { [ANNOTATIONS.scratchWantedBy]: "vm" });
    await cluster.settle(1);
    assert.deepEqual(scratchClaims(cluster), ["a-scratch"]);
    await cluster.settle();
    assert.deepEqual(scratchClaims(cluster), []);
  });

  it("takes nothing for its own optional scratch volume", async () => {
    assert.deepEqual(await addDisk(await withUploads({ a: 3 }), 5, UPLOAD), ["UploadReady", "a-scratch"]);
  });

  it("takes nothing after a single rejection", async () => {
    const cluster = await withUploads({ a: 1 });
    let tries = 0;
    rejectDisk(cluster, () => tries++ === 0, "persistentvolumeclaims", 2);
    // Each step of the model takes a second, which would end the first backoff before any plan sees it.
    const { now } = cluster.model;
    cluster.onStep = () => tries < 2 && !vm(cluster).status && (cluster.model.now = now);
    assert.deepEqual(await addDisk(cluster, 9), ["ImportInProgress", "a-scratch"]);
  });

  for (const [resource, expected] of [
    ["persistentvolumeclaims", ["ImportInProgress"]],
    [`${LOCAL_CLASS}.storageclass.storage.k8s.io/requests.storage`, ["ImportInProgress"]],
    ["other.storageclass.storage.k8s.io/requests.storage", ["ErrExceededQuota", "a-scratch"]],
  ] as const) {
    it(`takes a scratch volume only if that counts against ${resource}`, async () => {
      const cluster = await withUploads({ a: 1 });
      rejectDisk(cluster, () => scratchClaims(cluster).length > 0, resource, 2);
      assert.deepEqual(await addDisk(cluster, 9), expected);
    });
  }
});

describe("an upload that may yield its scratch volume", () => {
  const worker = (cluster) => cluster.find("Pod", TEAM, "cdi-upload-a");
  const status = (cluster) => vm(cluster, "a").status.conditions.find(({ type }) => type === "Running").message ?? "";
  const replacements = ({ writes }) => writes.filter((one) => one === "delete Pod cdi-upload-a").length;
  const ADVICE = /the disk vm needed its quota .*let that disk finish/;

  async function yielded() {
    const cluster = await withUploads({ a: 1 });
    assert.deepEqual(await addDisk(cluster, 2), ["ImportInProgress"]);
    return cluster;
  }

  async function endAttempt(cluster, state) {
    cluster.workerStates.set(worker(cluster).metadata.uid, state);
    await cluster.settle(10);
  }

  async function setQuota(cluster, gib) {
    cluster.api.claimQuotas.set(TEAM, gib * GIB);
    await cluster.settle(10);
  }

  it("names the disk and the remedy to its worker and in its status", async () => {
    const cluster = await yielded();
    assert.match(status(cluster), ADVICE);
    assert.match(
      JSON.stringify(worker(cluster).spec.containers[0].env),
      /the disk vm needed its quota \(if that disk is unfinished, let it finish/,
    );
  });

  it("no longer advises to wait for a disk that has finished", async () => {
    const cluster = await withUploads({ a: 2 });
    assert.deepEqual(await addDisk(cluster, 3, { source: { blank: {} } }), ["ImportInProgress"]);
    cluster.model.imageFor = ({ metadata }) => (metadata.name.startsWith("importer") ? "image" : undefined);
    await cluster.settle(10);
    assert.match(status(cluster), /the disk vm needed its quota \(add quota or space/);
  });

  it("leaves new quota alone, and keeps its worker, until an image needs it", async () => {
    const cluster = await yielded();
    await setQuota(cluster, 3);
    await endAttempt(cluster, "failed");
    assert.deepEqual([replacements(cluster), scratchClaims(cluster)], [1, []]);
    await endAttempt(cluster, "lacking");
    assert.deepEqual(
      [replacements(cluster), stateOf(vm(cluster)), scratchClaims(cluster)],
      [2, "ImportInProgress", ["a-scratch"]],
    );
  });

  for (const hasDataVolume of [true, false])
    it(`leaves the room to ${hasDataVolume ? "a DataVolume" : "a PVC"} that still waits for quota, until an image needs it`, async () => {
      const cluster = await withUploads({ a: 1 });
      const isRejected = ({ metadata }) => metadata.name.startsWith("prime-");
      const create = cluster.api.create.bind(cluster.api);
      cluster.api.claimQuotas.set(TEAM, 3 * GIB);
      // The disk gets its first PVC, asks for room for its prime, and then runs into a second quota.
      cluster.api.create = (user, object) =>
        isRejected(object) && scratchClaims(cluster).length === 0
          ? Promise.reject(new ApiError(403, "Forbidden", "exceeded quota: second"))
          : create(user, object);
      if (hasDataVolume) await start(cluster, fromUrl("os"));
      else {
        await create(ADMIN, cdiObject("VolumeImportSource", TEAM, "os", fromUrl("os")));
        const dataSourceRef = { apiGroup: GROUP, kind: "VolumeImportSource", name: "os" };
        await create(ADMIN, applyPatch(claimIn(TEAM, "vm"), { spec: { dataSourceRef } }));
      }
      await cluster.settle(10);
      await endAttempt(cluster, "failed");
      assert.deepEqual([replacements(cluster), scratchClaims(cluster)], [1, []]);
      await endAttempt(cluster, "lacking");
      assert.deepEqual([replacements(cluster), scratchClaims(cluster)], [2, ["a-scratch"]]);
    });

  for (const [attempt, state] of [
    ["idle", "ImportInProgress"],
    ["failed", "ImportInProgress"],
    ["lacking", "ErrExceededQuota"],
  ])
    it(`leaves an import ${state} if the quota was raised while a block upload was ${attempt} without it`, async () => {
      const cluster = await withUploads({ a: 1.25 }, CSI_CLASS, TEAM, "Block", 2);
      const [{ metadata }] = cluster.all("Pod");
      cluster.workerStates.set(metadata.uid, attempt);
      await setQuota(cluster, 4.5);
      assert.equal(scratchClaims(cluster).length, attempt === "lacking" ? 1 : 0);
      await start(cluster, fromUrl("os"));
      await cluster.settle(10);
      assert.equal(stateOf(vm(cluster)), state);
    });

  it("does not try a pool again that it has yielded to a disk", async () => {
    const cluster = await withUploads({ a: 1 });
    cluster.model.provisioningError = () => (cluster.model.destroyed.length === 0 ? "no space left" : undefined);
    await start(cluster, fromUrl("os"), LOCAL_CLASS);
    await cluster.settle(10);
    assert.deepEqual([replacements(cluster), stateOf(vm(cluster))], [1, "ImportInProgress"]);
    assert.match(status(cluster), /the disk vm needed its space/);
  });

  it("gets it back after a refusal as soon as the quota has room, and does not yield again", async () => {
    const cluster = await yielded();
    await endAttempt(cluster, "lacking");
    assert.deepEqual([replacements(cluster), scratchClaims(cluster)], [1, []]);
    await setQuota(cluster, 3);
    assert.deepEqual([status(cluster), scratchClaims(cluster)], ["", ["a-scratch"]]);
    await cluster.api.create(ADMIN, dataVolumeIn(TEAM, "third", fromUrl("os"), LOCAL_CLASS));
    await cluster.settle(10);
    assert.deepEqual([replacements(cluster), stateOf(vm(cluster, "third"))], [2, "ErrExceededQuota"]);
  });

  it("tries a full pool once for each refusal, and when the disk is finished or deleted", async () => {
    const cluster = await yielded();
    cluster.model.provisioningError = () => "no space left";
    await setQuota(cluster, 9);
    await endAttempt(cluster, "lacking");
    assert.equal(replacements(cluster), 3);
    await endAttempt(cluster, "lacking");
    assert.equal(replacements(cluster), 5);
    assert.match(status(cluster), /the disk vm needed its quota or space, and /);
    cluster.model.imageFor = ({ metadata }) => (metadata.name.startsWith("importer") ? "image" : undefined);
    await cluster.settle(20);
    assert.deepEqual([replacements(cluster), stateOf(vm(cluster, "a"))], [7, "UploadReady"]);
    cluster.model.provisioningError = () => undefined;
    cluster.model.remove(vm(cluster));
    await cluster.settle(10);
    assert.deepEqual([status(cluster), scratchClaims(cluster)], ["", ["a-scratch"]]);
  });

  it("keeps a worker that starts to receive just after it has answered", async () => {
    const cluster = await yielded();
    cluster.workerStates.set(worker(cluster).metadata.uid, "lacking");
    cluster.isIdle = () => false;
    await setQuota(cluster, 9);
    assert.equal(replacements(cluster), 1);
  });

  for (const [quotaGib, left] of [
    [2, []],
    [3, ["a-scratch"]],
  ] as const) {
    it(`yields after a request that started no upload only if the disk still lacks room: a quota of ${quotaGib} GiB`, async () => {
      const cluster = await withUploads({ a: 1 });
      cluster.isIdle = () => false;
      assert.deepEqual(await addDisk(cluster, 2), ["ErrExceededQuota", "a-scratch"]);
      await setQuota(cluster, quotaGib);
      cluster.isIdle = () => true;
      await cluster.settle(10);
      assert.deepEqual([stateOf(vm(cluster)), scratchClaims(cluster)], ["ImportInProgress", left]);
    });
  }

  for (const isBusyFirst of [false, true])
    it(`keeps it for the retry of a failed attempt, if the disk asks ${isBusyFirst ? "during" : "after"} it`, async () => {
      const cluster = await withUploads({ a: 1 });
      cluster.workerStates.set(worker(cluster).metadata.uid, isBusyFirst ? "busy" : "failed");
      await addDisk(cluster, 2);
      await endAttempt(cluster, "failed");
      assert.deepEqual([replacements(cluster), scratchClaims(cluster)], [0, ["a-scratch"]]);
    });

  it("keeps it while the operator has turned yielding off", async () => {
    const cluster = await withUploads({ a: 1 });
    const configure = (keepsUploadScratch) =>
      Object.assign(cluster, { settings: { ...cluster.settings, keepsUploadScratch } }).restart();
    configure(true);
    assert.deepEqual(await addDisk(cluster, 2), ["ErrExceededQuota", "a-scratch"]);
    configure(false);
    await cluster.settle(10);
    assert.equal(stateOf(vm(cluster)), "ImportInProgress");
  });

  it("gets a first one once the quota has room and an image has needed it", async () => {
    const cluster = await withUploads({});
    assert.deepEqual(await addDisk(cluster, 2, UPLOAD), ["UploadReady"]);
    assert.match(messages(cluster), /has no scratch volume.*exceeded quota/);
    await setQuota(cluster, 3);
    assert.deepEqual(scratchClaims(cluster), []);
    cluster.workerStates.set(cluster.all("Pod")[0].metadata.uid, "lacking");
    await cluster.settle(10);
    assert.deepEqual(scratchClaims(cluster), ["vm-scratch"]);
  });

  it("is named in the refusals and the status of an upload that lacks its quota", async () => {
    const cluster = await withUploads({ a: 1 });
    assert.deepEqual(await addDisk(cluster, 3, UPLOAD), ["UploadReady", "a-scratch"]);
    const { env } = cluster.find("Pod", TEAM, "cdi-upload-vm").spec.containers[0];
    for (const text of [JSON.stringify(env), messages(cluster)])
      assert.match(text, /exceeded quota.*These uploads hold scratch space: a\. /);
  });
});

for (const className of [CSI_CLASS, WAITING_CSI_CLASS, LOCAL_CLASS]) {
  describe(`an upload that the class ${className} cannot provision`, () => {
    async function fail(error, namespace = TEAM) {
      const cluster = await withUploads({ a: 1 }, className, namespace);
      cluster.model.provisioningError = () => (cluster.model.destroyed.length === 0 ? error : undefined);
      await start(cluster, UPLOAD, className, { annotations: IMMEDIATE });
      await cluster.settle(10);
      return cluster;
    }

    it("gets the space of an idle upload, without an event that stops virtctl", async () => {
      const cluster = await fail("rpc error: code = ResourceExhausted");
      assert.deepEqual(cluster.all("DataVolume").map(stateOf), ["UploadReady", "UploadReady"]);
      assert.doesNotMatch(cluster.events.join(), /ProvisioningFailed PersistentVolumeClaim/);
    });

    it("takes nothing for another cause, or from another namespace", async () => {
      for (const cluster of [await fail("no such Secret in the namespace"), await fail("no space left", GOLDEN)]) {
        assert.deepEqual(cluster.model.destroyed, []);
        assert.doesNotMatch(messages(cluster), /uploads hold/);
      }
    });
  });
}
