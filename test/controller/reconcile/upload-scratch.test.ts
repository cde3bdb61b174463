import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { defined } from "../../../controller/api/defined.ts";
import { ANNOTATIONS, NO_PROVISIONER } from "../../../controller/api/names.ts";
import { isUnschedulable } from "../../../controller/plan/common/pod/running-state.ts";
import { hasScratch } from "../../../controller/plan/data-volume/worker/ending.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { PVC, TEAM, claimIn, configure, stateOf } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, outcome, start, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const isScratch = ({ metadata }) => metadata.name.endsWith("-scratch");
const worker = (cluster) => cluster.all("Pod")[0];
const reasonOf = (cluster) =>
  worker(cluster).spec.containers[0].env.find(({ name }) => name === "DECANT_NO_SCRATCH_REASON")?.value;
const editClass = (cluster, name, patch) => cluster.patch(cluster.find("StorageClass", undefined, name), patch);
const failScratch = ({ model }, text) => (model.provisioningError = (claim) => (isScratch(claim) ? text : undefined));

async function waitingUpload(className, prepare?, annotations = {}) {
  const cluster = new SimulatedCluster();
  cluster.model.imageFor = () => undefined;
  await prepare?.(cluster, className);
  await start(cluster, { source: { upload: {} } }, className, { annotations: { ...IMMEDIATE, ...annotations } });
  await cluster.settle(1);
  cluster.skipTime(10_000);
  await cluster.settle(5);
  return cluster;
}

async function assertFinishes(cluster) {
  assert.equal(stateOf(vm(cluster)), "UploadReady");
  cluster.model.imageFor = () => "image";
  assert.deepEqual(await outcome(cluster), ["Succeeded", "image"]);
  const used = cluster.all("PersistentVolume").filter(({ spec }) => spec.claimRef);
  assert.deepEqual([cluster.all(PVC).length, used.length, cluster.all("Pod").length], [1, 1, 0]);
}

function addStaticVolume(storage) {
  return ({ api }, storageClassName) => {
    const spec = { storageClassName, capacity: { storage }, accessModes: ["ReadWriteOnce"] };
    const volume = { metadata: { name: "static" }, spec, status: { phase: "Available" } };
    return api.create(ADMIN, { apiVersion: "v1", kind: "PersistentVolume", ...volume });
  };
}

const OBSTACLES = {
  "a quota": [
    /is forbidden: exceeded quota/,
    ({ api }, className) => api.claimQuotas.set(TEAM, (className === LOCAL_CLASS ? 1 : 2) * 2 ** 30),
  ],
  "a class without filesystem volumes": [/^PVC .* only block/, (cluster) => failScratch(cluster, "only block")],
  "a provisioner that keeps retrying": [
    /within 60 s/,
    (cluster) => failScratch(cluster, "the object has been modified"),
  ],
  "a volume that cannot be mounted": [
    /within 60 s: MountVolume/,
    ({ model }) =>
      (model.kubeletError = (pod) => (hasScratch(pod) ? ["FailedMount", "MountVolume failed"] : undefined)),
  ],
  "a static volume that waits for a disk": [/static volumes/, addStaticVolume("2Gi")],
  "a class without a provisioner": [
    /static volumes/,
    (cluster, name) => editClass(cluster, name, { provisioner: NO_PROVISIONER }),
  ],
  "the annotation": [/scratch-size/, undefined, { [ANNOTATIONS.scratchSize]: "0" }],
};

for (const className of [CSI_CLASS, WAITING_CSI_CLASS, LOCAL_CLASS]) {
  describe(`an upload to the class ${className}`, () => {
    it("has a scratch volume from the start, which goes with its pod even under the policy Retain", async () => {
      const cluster = await waitingUpload(className, (one) => editClass(one, className, { reclaimPolicy: "Retain" }));
      assert.deepEqual([hasScratch(worker(cluster)), reasonOf(cluster)], [true, undefined]);
      assert.equal(cluster.all(PVC).find(isScratch).spec.resources.requests.storage, String(1255 * 2 ** 20));
      await assertFinishes(cluster);
      assert.equal(cluster.writes.filter((one) => one.startsWith("create Pod")).length, 1);
      assert.doesNotMatch(cluster.events.join(), /Warning/);
    });

    for (const [name, [reason, prepare, annotations]] of Object.entries(OBSTACLES)) {
      it(`goes on without scratch space, and tells its worker why: ${name}`, async () => {
        const cluster = await waitingUpload(className, prepare, annotations);
        assert.equal(hasScratch(worker(cluster)), false);
        assert.match(reasonOf(cluster), reason);
        await assertFinishes(cluster);
      });
    }
  });
}

describe("an upload's scratch volume", () => {
  it("is tried again for each new pod, with the size that the annotation has then", async () => {
    const cluster = await waitingUpload(CSI_CLASS, (one) => failScratch(one, "the pool is full"));
    assert.match(cluster.events.join(), /Warning NoScratchSpace DataVolume: .*the pool is full/);
    failScratch(cluster, undefined);
    for (const size of ["5000000", "6000000"]) {
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.scratchSize]: size });
      cluster.model.remove(worker(cluster));
      await cluster.settle();
      assert.equal(cluster.all(PVC).find(isScratch).spec.resources.requests.storage, size);
    }
    await assertFinishes(cluster);
  });

  it("is not turned off by a static volume that is too small for it", async () => {
    assert.ok(hasScratch(worker(await waitingUpload(CSI_CLASS, addStaticVolume("100Mi")))));
  });

  it("comes after a refusal once CDIConfig names a class other than that of the static volumes", async () => {
    const cluster = await waitingUpload(CSI_CLASS, addStaticVolume("2Gi"));
    await configure(cluster, { scratchSpaceStorageClass: WAITING_CSI_CLASS });
    cluster.workerStates.set(worker(cluster).metadata.uid, "lacking");
    await cluster.settle();
    assert.equal(cluster.all(PVC).find(isScratch).status.phase, "Bound");
  });

  it("is not tried again for a provisioner's error that quotes a quota", async () => {
    const error = 'persistentvolumeclaims "infra" is forbidden: exceeded quota: host';
    const cluster = await waitingUpload(CSI_CLASS, (one) => failScratch(one, error));
    const pods = cluster.model.created.filter((one) => one.startsWith("Pod"));
    assert.deepEqual([pods.length, reasonOf(cluster).endsWith(error)], [2, true]);
  });

  it("follows the annotation while the upload is idle", async () => {
    const cluster = await waitingUpload(LOCAL_CLASS);
    for (const [size, bytes] of [
      ["5M", 5e6],
      ["0", undefined],
      [null, 1255 * 2 ** 20],
    ]) {
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.scratchSize]: size });
      await cluster.settle();
      assert.equal(cluster.all(PVC).find(isScratch)?.spec.resources.requests.storage, bytes?.toString());
    }
    await assertFinishes(cluster);
  });

  for (const [uploadScratchSize, size, limit, bytes] of [
    [0, undefined, undefined, undefined],
    [0, undefined, "3M", undefined],
    [0, "5M", "3M", 5e6],
    [7e6, undefined, "8M", 7e6],
    [undefined, undefined, "3M", 3e6],
    [7e6, undefined, "typo", 7e6],
  ]) {
    it(`has ${bytes ?? 0} bytes for the default ${uploadScratchSize}, the size ${size} and the limit ${limit}`, async () => {
      const prepare = (one) => Object.assign(one, { settings: { ...one.settings, uploadScratchSize } }).restart();
      const annotations = defined({ [ANNOTATIONS.scratchSize]: size, [ANNOTATIONS.scratchLimit]: limit });
      const cluster = await waitingUpload(CSI_CLASS, prepare, annotations);
      assert.equal(cluster.all(PVC).find(isScratch)?.spec.resources.requests.storage, bytes?.toString());
      await assertFinishes(cluster);
    });
  }

  for (const [name, uploadScratchSize, quota, bytes] of [
    ["that size", undefined, Infinity, 5e9],
    ["the operator's size", 7e6, Infinity, 7e6],
    ["the default size, if the quota allows no more", undefined, 4e9, 1255 * 2 ** 20],
    ["none, if the quota allows none", undefined, 3e9, undefined],
  ]) {
    it(`has, for a client's estimate above the default, ${name}`, async () => {
      const prepare = (one) => {
        Object.assign(one, { settings: { ...one.settings, uploadScratchSize } }).restart();
        one.api.claimQuotas.set(TEAM, quota);
        // The next worker then starts while the rejection of the larger PVC is still remembered.
        const { now } = one.model;
        one.onStep = () => one.model.now - now < 10_000 && (one.model.now = now);
      };
      const annotations = { [ANNOTATIONS.scratchEstimate]: "5G", [ANNOTATIONS.scratchLimit]: "5G" };
      const cluster = await waitingUpload(CSI_CLASS, prepare, annotations);
      assert.equal(cluster.all(PVC).find(isScratch)?.spec.resources.requests.storage, bytes?.toString());
      await assertFinishes(cluster);
    });
  }

  it("stays with a worker that has received data, or that waits for something else", async () => {
    const running = await waitingUpload(CSI_CLASS, (one) => (one.isIdle = () => false));
    await running.annotate(vm(running), { [ANNOTATIONS.scratchSize]: "0" });
    const pulling = await waitingUpload(
      CSI_CLASS,
      ({ model }) => (model.kubeletError = () => ["ErrImagePull", "timeout"]),
    );
    const cordoned = await waitingUpload(WAITING_CSI_CLASS, ({ model }) => (model.isNodeCordoned = true));
    for (const cluster of [running, pulling, cordoned]) {
      await cluster.settle(3);
      assert.ok(hasScratch(worker(cluster)));
    }
  });

  it("is provisioned on the node of its disk, although the class binds immediately", async () => {
    const cluster = await waitingUpload(CSI_CLASS, ({ model }) => (model.minVolumeSize = Infinity));
    Object.assign(cluster.model, { minVolumeSize: 0, topologyFor: () => "node-1" });
    await cluster.settle();
    assert.equal(cluster.all(PVC).find(isScratch).metadata.annotations[ANNOTATIONS.selectedNode], "node-1");
  });

  it("is given up at once if it is provisioned in another zone", async () => {
    const cluster = await waitingUpload(CSI_CLASS, ({ model }) => {
      model.topologyFor = (claim) => (isScratch(claim) ? "zone-b" : "zone-a");
      model.kubeletError = (pod) => (hasScratch(pod) ? ["FailedMount", "MountVolume failed"] : undefined);
    });
    assert.match(reasonOf(cluster), /^it was provisioned in zone-b/);
    await assertFinishes(cluster);
  });

  it("does not make its pod unschedulable before it is created", () => {
    const waitsFor = (name) => {
      const message = `0/2 nodes are available: persistentvolumeclaim "${name}" not found. not found`;
      return { status: { conditions: [{ type: "PodScheduled", reason: "Unschedulable", message }] } };
    };
    assert.deepEqual(["vm-scratch", "vm"].map(waitsFor).map(isUnschedulable), [false, true]);
  });

  it("is never a user's PVC of the same name", async () => {
    const cluster = await waitingUpload(LOCAL_CLASS, ({ api }) => api.create(ADMIN, claimIn(TEAM, "vm-scratch")));
    assert.deepEqual([stateOf(vm(cluster)), reasonOf(cluster)], ["UploadReady", "another PVC is named vm-scratch"]);
    assert.doesNotMatch(cluster.writes.join(), /vm-scratch|PersistentVolume /);
  });

  it("gives way to the disk in a pool with room for one volume, without an event that stops virtctl", async () => {
    const cluster = await waitingUpload(WAITING_CSI_CLASS, (one) => {
      // The disk's PVC is the smaller one, so this delays it until the scratch PVC is bound.
      one.model.minVolumeSize = 2 ** 30 + 1;
      one.onStep = () => one.all(PVC).some(({ status }) => status.phase === "Bound") && (one.model.minVolumeSize = 0);
      const wasScratchDeleted = () => one.model.destroyed.length > 0;
      one.model.provisioningError = (claim) => (isScratch(claim) || wasScratchDeleted() ? undefined : "no room");
    });
    assert.match(reasonOf(cluster), /no room/);
    assert.doesNotMatch(cluster.events.join(), /ProvisioningFailed PersistentVolumeClaim/);
    await assertFinishes(cluster);
  });
});
