/**
 * DataVolumes without a size, and with an edited one.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { findCondition } from "../../../controller/plan/common/condition-times.ts";
import { requestedBytes, volumeSizeOf } from "../../../controller/plan/data-volume/target/claim-size.ts";
import { CRASH_LOOP } from "../../support/cluster/model-pods.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  cdiObject,
  claimIn,
  claimSpec,
  configure,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
  importOf,
  publish,
  resize,
  sizePatch,
  stateOf,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { IMMEDIATE, messages, outcome, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const NO_SIZE = { resources: {} };
const FILESYSTEM = { volumeMode: "Filesystem" };
const done = (name) => ["Succeeded", `${TEAM} http://images.example.org/${name}`];
const size = (cluster) => requestedBytes(target(cluster).spec);
const ready = (cluster) => findCondition(vm(cluster).status.conditions, "Ready");

async function create(cluster, from, storage = {}, annotations = IMMEDIATE, name = "vm") {
  const spec = { ...from, storage: claimSpec(CSI_CLASS, storage) };
  await cluster.api.create(ADMIN, cdiObject("DataVolume", TEAM, name, spec, { annotations }));
  await cluster.settle(3);
  return cluster;
}

const importing = async (name, ...rest) => await create(new SimulatedCluster(), fromUrl(name), ...rest);

async function allowExpansion(cluster) {
  await cluster.patch(cluster.find("StorageClass", undefined, CSI_CLASS), { allowVolumeExpansion: true });
  return cluster;
}

async function edit(cluster, storage) {
  await resize(cluster, vm(cluster), storage);
  await cluster.settle(4);
}

async function refusedExpansion(storage = {}) {
  const cluster = await allowExpansion(await importing("os", storage));
  cluster.model.maxExpandedSize = 0;
  await edit(cluster, "20Gi");
  assert.equal(ready(cluster).reason, "ExpansionFailed");
  return cluster;
}

function restartWith(cluster, settings) {
  cluster.settings = { ...cluster.settings, ...settings };
  cluster.restart();
  return cluster;
}

describe("a DataVolume without a size", () => {
  it("gets its image's from one more pod, wherever the controller is killed", async () => {
    for (let killAt = 0; killAt < 16; killAt++) {
      const cluster = await create(Object.assign(new SimulatedCluster(), { killAt }), fromUrl("large"), NO_SIZE);
      assert.deepEqual([await outcome(cluster), size(cluster), cluster.all("Pod")], [done("large"), 2 * GIB, []]);
      assert.equal(cluster.model.created.filter((one) => one.startsWith("Pod ")).length, 2);
    }
  });

  it("is Pending while it is measured, takes an import's turn, and stops when it is given a size", async () => {
    const cluster = await create(restartWith(new SimulatedCluster(), { maxImports: 1 }), fromUrl("endless"), NO_SIZE);
    assert.deepEqual([vm(cluster).status.phase, cluster.all(PVC)], ["Pending", []]);
    assert.match(messages(cluster), /is measuring the image. A compressed raw disk/);
    await create(cluster, fromUrl("os"), NO_SIZE, {}, "other");
    assert.equal(stateOf(vm(cluster, "other")), "WaitingForTurn");
    await edit(cluster, "1Gi");
    assert.equal(size(cluster), GIB);
    assert.equal(cluster.find("Pod", TEAM, `measure-${vm(cluster).metadata.uid}`), undefined);
  });

  for (const list of ["endless", "typo", "bad"]) {
    it(`is measured again when the overlay "${list}" is corrected`, async () => {
      const cluster = await importing("os", NO_SIZE, { [ANNOTATIONS.overlays]: list });
      assert.equal(stateOf(vm(cluster)), list === "endless" ? "SizeDetectionPodNotReady" : "Error");
      await cluster.annotate(vm(cluster), { [ANNOTATIONS.overlays]: "large" });
      assert.deepEqual([await outcome(cluster), size(cluster)], [done("os + large"), 2 * GIB]);
    });
  }

  for (const [volumeMode, mib] of [
    ["Filesystem", 2381],
    ["Block", 2246],
  ] as const) {
    it(`can be cloned to a ${volumeMode} volume of its image's size`, async () => {
      const cluster = await importing("large", { ...NO_SIZE, ...FILESYSTEM }, IMMEDIATE, "base");
      await create(cluster, fromClaim("base", TEAM), { volumeMode, ...sizePatch("2Gi") });
      assert.deepEqual([await outcome(cluster), size(cluster)], [done("large"), mib * MIB]);
    });
  }

  it("gets an import's room if it clones a block volume to a filesystem", async () => {
    const cluster = await importing("large", NO_SIZE, IMMEDIATE, "base");
    await create(cluster, fromUrl("large"), { ...NO_SIZE, ...FILESYSTEM }, IMMEDIATE, "import");
    await create(cluster, fromClaim("base", TEAM), { ...NO_SIZE, ...FILESYSTEM });
    const imported = requestedBytes(cluster.find(PVC, TEAM, "import").spec);
    assert.deepEqual([await outcome(cluster), size(cluster)], [done("large"), imported]);
  });

  it("shares its extra room with clones as an upload does, and as an import with a size does not", async () => {
    for (const [from, state] of [
      [{ source: { upload: {} } }, "Succeeded"],
      [fromUrl("os"), "CloneValidationFailed"],
    ]) {
      const cluster = await create(
        new SimulatedCluster(),
        from,
        { ...FILESYSTEM, ...sizePatch("1255Mi") },
        IMMEDIATE,
        "base",
      );
      await create(cluster, fromClaim("base", TEAM), FILESYSTEM);
      assert.equal((await outcome(cluster))[0], state);
    }
  });

  it("tells a smaller clone which size to request", async () => {
    const cluster = await importing("large", { ...NO_SIZE, ...FILESYSTEM }, IMMEDIATE, "base");
    await create(cluster, fromClaim("base", TEAM), FILESYSTEM);
    await edit(cluster, /Request (\d+Mi)/.exec(messages(cluster))[1]);
    assert.deepEqual(await outcome(cluster), done("large"));
  });

  it("asks for a size if its own is below a LimitRange's minimum", async () => {
    const cluster = new SimulatedCluster();
    cluster.api.minClaimSize = 5 * GIB;
    await create(cluster, fromUrl("os"), NO_SIZE);
    assert.match(messages(cluster), /minimum storage usage. Give the DataVolume a size/);
    await edit(cluster, "5Gi");
    assert.deepEqual(await outcome(cluster), done("os"));
  });

  it("counts the restarts of its measuring pod", async () => {
    const cluster = await importing("typo", NO_SIZE);
    assert.deepEqual(cluster.all(PVC), []);
    assert.ok(vm(cluster).status.restartCount > 0);
  });

  it("is measured again after a terminal error only on a retry", async () => {
    const cluster = await importing("bad", NO_SIZE);
    cluster.model.imageFor = () => "repaired";
    assert.deepEqual(await outcome(cluster), ["Error", undefined]);
    await cluster.annotate(vm(cluster), { [ANNOTATIONS.retry]: "1" });
    assert.deepEqual(await outcome(cluster), ["Succeeded", "repaired"]);
  });

  it("gets no PVC above the limit, and is measured again under a higher one", async () => {
    const cluster = restartWith(new SimulatedCluster(), { maxMeasuredSize: GIB });
    await create(cluster, fromUrl("large"), NO_SIZE);
    assert.match(messages(cluster), /at least 2147483648 bytes.* Give the DataVolume a size.*--max-measured-size/);
    assert.deepEqual(cluster.all(PVC), []);
    cluster.model.sizeOf = () => 3 * GIB;
    restartWith(cluster, { maxMeasuredSize: 3 * GIB });
    assert.deepEqual([await outcome(cluster), size(cluster)], [done("large"), 3 * GIB]);
  });

  it("takes a size if the image has grown before its first consumer came", async () => {
    const cluster = await importing("os", { ...NO_SIZE, storageClassName: WAITING_CSI_CLASS }, {});
    cluster.model.sizeOf = () => GIB;
    await cluster.api.create(ADMIN, userPod(TEAM, "guest", "vm"));
    await cluster.settle();
    assert.match(messages(cluster), /TARGET_TOO_SMALL\]\. Give the DataVolume a size/);
    await edit(cluster, "1Gi");
    assert.deepEqual(await outcome(cluster), done("os"));
  });
});

describe("a raised size", () => {
  it("expands the PVC with the overhead, also one of 0.3.0", async () => {
    const cluster = await allowExpansion(await importing("os", FILESYSTEM));
    const { uid } = target(cluster).metadata;
    await cluster.annotate(target(cluster), { [ANNOTATIONS.sizedFor]: null });
    await edit(cluster, "10Gi");
    assert.deepEqual([size(cluster), target(cluster).metadata.uid], [11_381_663_335, uid]);
    await edit(cluster, "10241Mi");
    assert.deepEqual([await outcome(cluster), size(cluster)], [done("os"), 11_382_774_825]);
  });

  it("waits for a running import", async () => {
    const cluster = await allowExpansion(await importing("endless"));
    const pods = cluster.all("Pod");
    await edit(cluster, "2Gi");
    assert.deepEqual([size(cluster), cluster.all("Pod")], [GIB, pods]);
    cluster.model.imageFor = () => "image";
    assert.deepEqual([await outcome(cluster), size(cluster)], [["Succeeded", "image"], 2 * GIB]);
  });

  it("does not lower a PVC that was enlarged by hand", async () => {
    const cluster = await allowExpansion(await importing("os"));
    await cluster.patch(target(cluster), { spec: sizePatch("5Gi") });
    await edit(cluster, "2Gi");
    assert.equal(size(cluster), 5 * GIB);
  });

  it("is not inferred from another overhead, an upgrade or a small adopted PVC", async () => {
    const cluster = await allowExpansion(await importing("os", FILESYSTEM));
    await cluster.api.create(ADMIN, claimIn(TEAM, "old"));
    const specs = () => Object.fromEntries(cluster.all(PVC).map((one) => [one.metadata.name, one.spec.resources]));
    const before = specs();
    await create(cluster, fromUrl("os"), sizePatch("9Gi"), { [ANNOTATIONS.allowClaimAdoption]: "true" }, "old");
    await configure(cluster, { filesystemOverhead: { global: "0.5" } });
    await cluster.settle();
    for (const claim of cluster.all(PVC)) await cluster.annotate(claim, { [ANNOTATIONS.sizedFor]: null });
    await cluster.settle();
    assert.deepEqual(specs(), before);
  });

  it("reports a class and a quota that prevent it, once each, and stays Ready", async () => {
    const cluster = await importing("os");
    cluster.api.storageQuota = 2 * GIB;
    await edit(cluster, "20Gi");
    assert.match(ready(cluster).message, /does not have allowVolumeExpansion/);
    const from = cluster.writes.length;
    await (await allowExpansion(cluster)).settle(6);
    assert.match(ready(cluster).message, /exceeded quota/);
    assert.equal(cluster.writes.slice(from).filter((one) => one.includes("DataVolume")).length, 1);
    const { phase, appliedSize } = vm(cluster).status;
    assert.deepEqual([phase, ready(cluster).status, appliedSize], ["Succeeded", "True", String(GIB)]);
    await edit(cluster, "2Gi");
    assert.deepEqual(
      [size(cluster), ready(cluster).reason, vm(cluster).status.appliedSize],
      [2 * GIB, undefined, undefined],
    );
  });

  for (const storageClassName of [CSI_CLASS, LOCAL_CLASS]) {
    it(`cures TARGET_TOO_SMALL on ${storageClassName}, and leaves no retained volume`, async () => {
      const cluster = new SimulatedCluster();
      await cluster.patch(cluster.find("StorageClass", undefined, storageClassName), { reclaimPolicy: "Retain" });
      await create(cluster, fromUrl("large"), { storageClassName });
      assert.match(messages(cluster), /TARGET_TOO_SMALL/);
      await edit(cluster, "2Gi");
      assert.deepEqual([await outcome(cluster), cluster.all("PersistentVolume").length], [done("large"), 1]);
    });

    it(`cures a size below the provisioner's minimum on ${storageClassName}`, async () => {
      const cluster = new SimulatedCluster();
      cluster.model.minVolumeSize = 10 * GIB;
      await create(cluster, fromUrl("os"), { storageClassName });
      assert.deepEqual(cluster.all("PersistentVolume"), []);
      await edit(cluster, "10Gi");
      assert.deepEqual(await outcome(cluster), done("os"));
    });

    it(`cures TARGET_NO_SPACE on ${storageClassName}`, async () => {
      const cluster = await importing("typo", { storageClassName });
      const lastState = { terminated: { exitCode: 1, reason: "Error", message: "full [TARGET_NO_SPACE]" } };
      await cluster.patch(cluster.all("Pod")[0], { status: { containerStatuses: [{ ...CRASH_LOOP, lastState }] } });
      await cluster.settle(1);
      await edit(cluster, "2Gi");
      assert.equal(size(cluster), 2 * GIB);
    });
  }

  it("applies at once while the PVC waits for a consumer", async () => {
    for (const storageClassName of [LOCAL_CLASS, WAITING_CSI_CLASS]) {
      const cluster = await importing("os", { storageClassName }, {});
      await edit(cluster, "2Gi");
      assert.deepEqual([size(cluster), cluster.all("PersistentVolume")], [2 * GIB, []]);
    }
  });

  it("reports a driver's error until the volume has grown", async () => {
    const cluster = await refusedExpansion();
    const error = { type: "ControllerResizeError", message: "in use" };
    for (const [conditions, storage, reason] of [
      [[error], "1Gi", "ExpansionFailed"],
      [[error, { type: "FileSystemResizePending" }], "1Gi", undefined],
      [[error, { type: "NodeResizeError", message: "left behind" }], "20Gi", undefined],
    ]) {
      await cluster.patch(target(cluster), { status: { conditions, capacity: { storage } } });
      await cluster.settle();
      assert.equal(ready(cluster).reason, reason);
    }
  });

  it("does not replace a static volume", async () => {
    const cluster = await importing("large", { storageClassName: LOCAL_CLASS });
    await cluster.annotate(cluster.all("PersistentVolume")[0], { "pv.kubernetes.io/provisioned-by": null });
    await edit(cluster, "2Gi");
    assert.match(messages(cluster), /Its volume existed before/);
    assert.deepEqual(cluster.model.destroyed, []);
  });

  for (const storageClassName of [CSI_CLASS, LOCAL_CLASS]) {
    const uploading = async () => {
      const annotations = { ...IMMEDIATE, [ANNOTATIONS.format]: "endless" };
      const cluster = await create(
        new SimulatedCluster(),
        { source: { upload: {} } },
        { storageClassName },
        annotations,
      );
      await cluster.patch(cluster.find("StorageClass", undefined, storageClassName), { allowVolumeExpansion: true });
      await edit(cluster, "2Gi");
      return cluster;
    };

    it(`keeps an upload on ${storageClassName} whose worker has not yet reported its success`, async () => {
      const cluster = await uploading();
      cluster.model.imageFor = () => "acknowledged";
      assert.deepEqual(
        [await outcome(cluster), size(cluster), cluster.model.destroyed.map(({ content }) => content)],
        // The empty volume was scratch space.
        [["Succeeded", "acknowledged"], 2 * GIB, ["empty"]],
      );
    });

    it(`applies before an upload on ${storageClassName} by the remedy in its status`, async () => {
      const cluster = await uploading();
      assert.match(ready(cluster).message, /delete PVC vm: it is created again/);
      cluster.model.remove(target(cluster));
      await cluster.settle();
      assert.deepEqual([stateOf(vm(cluster)), size(cluster)], ["UploadReady", 2 * GIB]);
    });
  }
});

describe("a lowered size", () => {
  for (const volumeMode of ["Block", "Filesystem"]) {
    it(`keeps a ${volumeMode} PVC, enlarged or not, and says so`, async () => {
      const cluster = await allowExpansion(await importing("os", { volumeMode }));
      for (const [high, low] of [
        [GIB, "512Mi"],
        [2 * GIB, "1Gi"],
        [2 * GIB, null],
      ]) {
        await edit(cluster, String(high));
        assert.equal(ready(cluster).reason, undefined);
        const before = target(cluster);
        await edit(cluster, low);
        assert.deepEqual(target(cluster), before);
        const { status, reason } = ready(cluster);
        assert.deepEqual([status, reason, vm(cluster).status.appliedSize], ["True", "SizeKept", String(high)]);
      }
    });
  }

  it("corrects a request that the driver refuses", async () => {
    const cluster = await refusedExpansion(FILESYSTEM);
    await edit(cluster, "10Gi");
    assert.equal(size(cluster), 11_381_663_335);
  });

  it("takes a refused expansion back as far as Kubernetes allows", async () => {
    const cluster = await refusedExpansion();
    await edit(cluster, "1Gi");
    assert.deepEqual([size(cluster), ready(cluster).reason], [GIB + MIB, undefined]);
  });

  it("stays Succeeded where Kubernetes lowers no request", async () => {
    const cluster = await refusedExpansion();
    cluster.api.lowersRequests = false;
    const from = cluster.writes.length;
    await edit(cluster, "1Gi");
    assert.deepEqual(
      [size(cluster), stateOf(vm(cluster)), ready(cluster).reason],
      [20 * GIB, "Succeeded", "ExpansionFailed"],
    );
    assert.equal(cluster.writes.slice(from).filter((one) => one.includes("DataVolume")).length, 1);
  });

  it("leaves a request that was raised by hand", async () => {
    const cluster = await refusedExpansion();
    await cluster.patch(target(cluster), { spec: sizePatch("30Gi") });
    await edit(cluster, "1Gi");
    assert.equal(size(cluster), 30 * GIB);
  });

  it("does not hide from clones that the driver met the old request after all", () => {
    const status = { allocatedResources: { storage: "20Gi" }, conditions: [{ type: "FileSystemResizePending" }] };
    assert.equal(volumeSizeOf({ ...claimIn(TEAM, "vm"), status } as any), 20 * GIB);
  });

  it("replaces a PVC that has no volume yet", async () => {
    const cluster = await importing("os", { storageClassName: WAITING_CSI_CLASS, ...sizePatch("20Ti") }, {});
    await edit(cluster, "2Gi");
    assert.equal(size(cluster), 2 * GIB);
  });

  it("keeps a finished disk whose size is removed or loses its unit", async () => {
    for (const source of [{ blank: {} }, { upload: {} }]) {
      const cluster = await create(new SimulatedCluster(), { source });
      await cluster.settle();
      const state = () => [vm(cluster).status.phase, size(cluster), cluster.find(PVC, TEAM, "vm").metadata.uid];
      const [, ...before] = state();
      for (const edited of ["20", null, "1Gi"]) {
        await edit(cluster, edited);
        assert.deepEqual(state(), ["Succeeded", ...before]);
      }
    }
  });

  it("is not inferred from a webhook that rounds PVCs up", async () => {
    for (const generation of [1, 2]) {
      const cluster = new SimulatedCluster();
      const store = cluster.api.create.bind(cluster.api);
      cluster.api.create = async (user, object) =>
        await store(
          user,
          applyPatch(object, object.kind === PVC ? { spec: sizePatch("4Gi") } : { metadata: { generation } }),
        );
      await create(cluster, fromUrl("os"));
      assert.deepEqual([await outcome(cluster), ready(cluster).reason], [done("os"), undefined]);
    }
  });

  it("leaves a running import or upload alone", async () => {
    for (const from of [fromUrl("os"), { source: { upload: {} } }]) {
      const cluster = await create(new SimulatedCluster(), from, {}, { [ANNOTATIONS.format]: "endless" });
      const pods = cluster.all("Pod");
      await edit(cluster, "512Mi");
      assert.deepEqual([size(cluster), cluster.all("Pod")], [GIB, pods]);
    }
  });
});

describe("a DataImportCron", () => {
  const template = (storage) => ({
    spec: { source: { registry: { url: "docker://example.org/large" } }, storage: claimSpec(CSI_CLASS, storage) },
  });
  const importSize = (cluster, version) => requestedBytes(cluster.find(PVC, GOLDEN, importOf(version)).spec);

  it("without a size measures each version", async () => {
    const cluster = await goldenCluster({ template: template(NO_SIZE) }, [1]);
    cluster.model.sizeOf = () => 3 * GIB;
    await publish(cluster, 2);
    await cluster.settle();
    assert.deepEqual([importSize(cluster, 1), importSize(cluster, 2)], [2 * GIB, 3 * GIB]);
  });

  it("without a size has snapshots that can be cloned at their image's size", async () => {
    const cluster = await goldenCluster({ template: template({ ...NO_SIZE, ...FILESYSTEM }) }, [], "snapshot");
    cluster.model.sizeOf = () => 10 * GIB;
    await publish(cluster, 1);
    await cluster.settle();
    await create(cluster, fromDataSource("os"), { ...FILESYSTEM, ...sizePatch("10Gi") });
    assert.equal((await outcome(cluster))[0], "Succeeded");
  });

  it("replaces an import that did not fit when its size is raised", async () => {
    const cluster = await goldenCluster({ template: template({}) }, [1]);
    await cluster.patch(cluster.all("DataImportCron")[0], { spec: { template: template(sizePatch("2Gi")) } });
    assert.deepEqual([(await outcome(cluster, importOf(1)))[0], importSize(cluster, 1)], ["Succeeded", 2 * GIB]);
  });
});

describe("a corrected size", () => {
  const warnings = (cluster) =>
    cluster.events.map((event) => event.split(":")[0]).filter((event) => event.includes("SizeNotValid"));

  it("has an image that did not fit measured, if the size is removed", async () => {
    const cluster = await importing("large");
    assert.match(messages(cluster), /TARGET_TOO_SMALL/);
    await edit(cluster, null);
    assert.deepEqual(await outcome(cluster), done("large"));
    assert.deepEqual(warnings(cluster), []);
  });

  it("that lacks its unit does not bring the advice to delete the PVC", async () => {
    const cluster = await importing("large");
    await edit(cluster, 20);
    assert.match(ready(cluster).message, /less than 1Mi.*for example\.?$/);
  });

  for (const name of ["os", "endless"]) {
    it(`gets one warning if it lacks its unit, while importing ${name}`, async () => {
      const cluster = await importing(name);
      await edit(cluster, 20);
      cluster.restart();
      await cluster.settle(4);
      assert.deepEqual(warnings(cluster), ["Warning SizeNotValid DataVolume"]);
      assert.match(ready(cluster).message, /less than 1Mi/);
      await edit(cluster, "1Gi");
      assert.equal(ready(cluster).message, undefined);
    });
  }

  it("gets a warning if a blank disk or a cron's template loses it", async () => {
    const cluster = await create(await goldenCluster({}, [1]), { source: { blank: {} } });
    await edit(cluster, null);
    await cluster.patch(cluster.all("DataImportCron")[0], { spec: { template: { spec: { pvc: sizePatch(null) } } } });
    await cluster.settle(4);
    assert.deepEqual(warnings(cluster), ["Warning SizeNotValid DataVolume", "Warning SizeNotValid DataImportCron"]);
  });

  it("is explained by a waiting upload", async () => {
    const cluster = new SimulatedCluster();
    cluster.model.imageFor = () => undefined;
    await create(cluster, { source: { upload: {} } });
    assert.match(ready(cluster).message, /does not fit, raise the size and delete PVC vm/);
  });
});
