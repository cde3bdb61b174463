/**
 * Every kind of temporary volume on every kind of storage class, beside a neighbour's disk.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, NO_PROVISIONER } from "../../../controller/api/names.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { SNAPSHOT_CLASS } from "../../support/cluster/clone-run.ts";
import { CSI_PROVISIONER, storageClass, storageProfile } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import { PVC, TEAM, dataVolumeIn, fromClaim, fromUrl, resize } from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, outcome, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const GIB = 2 ** 30;
const PV = "PersistentVolume";
const CLASS = "tested";
const NOT_CSI = "example.org/directories";
const UPLOAD = { source: { upload: {} } };
const imported = (name) => `${TEAM} http://images.example.org/${name}`;

const DIRECTORIES = {
  "no directories": () => undefined,
  "directories named after the PV": (_, volumeName) => `/data/${volumeName}`,
  "directories named after the PVC": ({ metadata }) => `/data/${metadata.name}`,
  "shared directories": ({ metadata }) => `/data/${metadata.annotations.directory}`,
  "nested directories": ({ metadata }) => (metadata.annotations.directory === "vm" ? "/data" : "/data/others"),
};

const STORAGE = [
  ...[CSI_PROVISIONER, NOT_CSI].flatMap((provisioner) => Object.keys(DIRECTORIES).map((one) => [provisioner, one])),
  [NO_PROVISIONER, "static volumes"],
];

/** The source, the disk that it gives, and the GiB of temporary PVCs that it cannot do without, besides a prime. */
const JOBS = {
  import: [fromUrl("resized"), imported("resized"), 1.1],
  upload: [UPLOAD, `${TEAM} upload`, 0],
  clone: [fromClaim("neighbour", TEAM), imported("neighbour"), 0],
  "clone of a snapshot": [{ source: { snapshot: { namespace: TEAM, name: "neighbour" } } }, imported("neighbour"), 1.1],
};

async function add(cluster, name, from, annotations = {}) {
  const dataVolume = dataVolumeIn(TEAM, name, from, CLASS, { ...IMMEDIATE, directory: name, ...annotations });
  // A block upload keeps its scratch volume under so tight a quota; see scratch-shortage.test.ts.
  if (name === "idle") dataVolume.spec.pvc.volumeMode = "Filesystem";
  // The class cannot expand a volume, so a larger clone is copied from a restored PVC.
  if (from.source.snapshot) dataVolume.spec.pvc.resources.requests.storage = "1025Mi";
  await cluster.api.create(ADMIN, dataVolume);
}

async function clusterWith(provisioner, directories, reclaimPolicy = "Delete", volumeBindingMode = "Immediate") {
  const cluster = new SimulatedCluster();
  const { model, api } = cluster;
  await api.create(ADMIN, { ...storageClass({ name: CLASS, provisioner, volumeBindingMode }), reclaimPolicy });
  await api.create(ADMIN, storageProfile(CLASS, { spec: { cloneStrategy: "copy" } }));
  for (const name of provisioner === NO_PROVISIONER ? "abcd" : []) {
    const matchExpressions = [{ key: "topology", operator: "In", values: [model.nodeName] }];
    const spec = {
      storageClassName: CLASS,
      capacity: { storage: "1Gi" },
      local: { path: `/mnt/${name}` },
      persistentVolumeReclaimPolicy: reclaimPolicy,
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    };
    await api.create(ADMIN, {
      apiVersion: "v1",
      kind: PV,
      metadata: { name: `pv-${name}` },
      spec,
      status: { phase: "Available" },
    });
  }
  model.directoryFor = DIRECTORIES[directories];
  const { imageFor } = model;
  const isIdle = ({ spec }) =>
    spec.containers[0].command?.includes(`--uid=${cluster.find(PVC, TEAM, "idle")?.metadata.uid}`);
  model.imageFor = (pod) => (isIdle(pod) ? undefined : imageFor(pod));
  await add(cluster, "neighbour", fromUrl("neighbour"));
  await cluster.settle();
  const spec = {
    source: { persistentVolumeClaimName: "neighbour" },
    volumeSnapshotClassName: SNAPSHOT_CLASS.metadata.name,
  };
  const metadata = { namespace: TEAM, name: "neighbour" };
  await api.create(ADMIN, { apiVersion: SNAPSHOT_CLASS.apiVersion, kind: "VolumeSnapshot", metadata, spec });
  return cluster;
}

const assertNeighbour = (cluster) =>
  assert.equal(cluster.contentOf(target(cluster, "neighbour")), imported("neighbour"));
const namesOf = (objects) => objects.map(({ metadata }) => metadata.name).sort();
const released = (cluster) => cluster.all(PV).filter(({ status }) => status.phase === "Released");

function testClass(provisioner, directories, policy, binding) {
  const isShared = /shared|nested/.test(directories);
  const hasPrime = provisioner === CSI_PROVISIONER;
  const prepare = () => clusterWith(provisioner, directories, policy, binding);
  for (const [job, [from, disk, temporaryGib]] of Object.entries<any>(JOBS)) {
    if (from.source.snapshot && !hasPrime) continue;

    it(`finishes the ${job}, and leaves only volumes that it cannot safely delete`, async () => {
      const cluster = await prepare();
      await add(cluster, "vm", from);
      assert.deepEqual(await outcome(cluster), ["Succeeded", disk]);
      assertNeighbour(cluster);
      assert.deepEqual(namesOf([...cluster.all(PVC), ...cluster.all("Pod")]), ["neighbour", "vm"]);
      const { metadata, spec } = cluster.find(PV, undefined, target(cluster).spec.volumeName);
      assert.equal(spec.persistentVolumeReclaimPolicy, policy);
      assert.equal(metadata.annotations?.[ANNOTATIONS.originalReclaimPolicy], undefined);
      const keepsStatic = provisioner === NO_PROVISIONER && policy === "Retain" && job === "import";
      assert.equal(released(cluster).length, Number(keepsStatic || (isShared && job !== "clone")));
      for (const name of isShared ? namesOf(released(cluster)) : [])
        assert.equal(cluster.events.filter((one) => one.includes(`Retained DataVolume: Volume ${name} `)).length, 1);
    });

    it(`finishes the ${job} under a tight quota, beside an idle upload`, async () => {
      const cluster = await prepare();
      await add(cluster, "idle", UPLOAD);
      await cluster.settle();
      cluster.api.claimQuotas.set(TEAM, Math.ceil(((hasPrime ? 5 : 3) + temporaryGib) * GIB));
      await add(cluster, "vm", from);
      assert.deepEqual(await outcome(cluster), ["Succeeded", disk]);
      assert.equal(vm(cluster, "idle").status.phase, "UploadReady");
      assertNeighbour(cluster);
    });

    it(`cleans up after the ${job} is cancelled`, async () => {
      const cluster = await prepare();
      await add(cluster, "vm", from);
      const volumes = job === "import" ? 2 : 1;
      const isMidway = ({ spec, status }) =>
        status.phase === "Running" && spec.volumes.filter((one) => one.persistentVolumeClaim).length >= volumes;
      await cluster.run(1000, () => cluster.all("Pod").some(isMidway));
      assert.ok(cluster.all("Pod").some(isMidway));
      // What deleting the user's own volume does to the directories below it is the class's business.
      const own = cluster.find(PV, undefined, target(cluster).spec.volumeName);
      if (own && isShared) await cluster.patch(own, { spec: { persistentVolumeReclaimPolicy: "Retain" } });
      // The garbage collector would let the worker finish first.
      for (const object of [vm(cluster), target(cluster)]) cluster.model.remove(object);
      await cluster.settle();
      assertNeighbour(cluster);
      assert.deepEqual(namesOf([...cluster.all(PVC), ...cluster.all("Pod")]), ["neighbour"]);
      if (!isShared && policy === "Delete") assert.deepEqual(released(cluster), []);
    });
  }
}

for (const [provisioner, directories] of STORAGE) {
  for (const policy of ["Retain", "Delete"]) {
    for (const binding of ["Immediate", "WaitForFirstConsumer"])
      describe(`${provisioner} with ${directories}, ${policy} and ${binding}`, () =>
        testClass(provisioner, directories, policy, binding));
  }
}

describe("a temporary volume in a disk's directory", () => {
  it("is retained although the directory has its PVC's name", async () => {
    const cluster = await clusterWith(NOT_CSI, "shared directories");
    await add(cluster, "vm", UPLOAD, { directory: "vm-scratch" });
    assert.deepEqual(await outcome(cluster), ["Succeeded", `${TEAM} upload`]);
  });

  it("is retained although the watch of PVs lags", async () => {
    const cluster = await clusterWith(NOT_CSI, "shared directories");
    cluster.watchDelays = { [PV]: 200 };
    await add(cluster, "vm", fromUrl("resized"));
    assert.deepEqual(await outcome(cluster), ["Succeeded", imported("resized")]);
  });

  it("keeps its PVC for as long as it cannot be retained", async () => {
    const cluster = await clusterWith(NOT_CSI, "shared directories");
    const patch = cluster.api.patch.bind(cluster.api);
    cluster.api.patch = (user, key, ...rest) =>
      key.kind === PV ? Promise.reject(new ApiError(403, "Forbidden", "denied by policy")) : patch(user, key, ...rest);
    await add(cluster, "vm", fromUrl("resized"));
    assert.deepEqual(await outcome(cluster), ["ErrChangeRefused", imported("resized")]);
    assert.match(messages(cluster), /cannot be set to Retain: denied by policy/);
    cluster.api.patch = patch;
    assert.deepEqual(await outcome(cluster), ["Succeeded", imported("resized")]);
  });

  for (const [provisioner, directories] of [
    [CSI_PROVISIONER, "nested directories"],
    [NOT_CSI, "nested directories"],
    [NOT_CSI, "directories named after the PVC"],
  ]) {
    it(`is retained when a larger PVC replaces it: ${provisioner} with ${directories}`, async () => {
      const cluster = await clusterWith(provisioner, directories);
      await add(cluster, "vm", fromUrl("large"));
      await cluster.settle();
      await resize(cluster, vm(cluster), "3Gi");
      assert.deepEqual(await outcome(cluster), ["Succeeded", imported("large")]);
      assert.equal(released(cluster).length, 1);
      assertNeighbour(cluster);
    });
  }
});
