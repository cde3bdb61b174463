/**
 * A DataVolume finishes, or says what it waits for, and then goes on when that is fixed.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, GROUP } from "../../../controller/api/names.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { findCondition } from "../../../controller/plan/common/condition-times.ts";
import { snapshotOf } from "../../../controller/plan/common/snapshots.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  TEAM_ACCOUNT,
  TENANT,
  cdiObject,
  claimIn,
  claimSpec,
  dataVolumeIn,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
  importOf,
  publish,
  userPod,
} from "../../support/cluster/simulation/objects.ts";
import { BASE, IMMEDIATE, messages, outcome, start, target, vm } from "../../support/cluster/simulation/one-disk.ts";
import { backUp, restoreNamespace } from "../../support/cluster/simulation/other-programs.ts";

const { copy: COPY_CLASS, "csi-clone": CLONING_CLASS } = STRATEGY_CLASSES;

const restore = async (cluster, namespace, fromSnapshots = false) =>
  await restoreNamespace(cluster, namespace, true, async () => undefined, fromSnapshots);

async function setStrategy(cluster, className, cloneStrategy) {
  await cluster.patch(cluster.find("StorageProfile", undefined, className), { spec: { cloneStrategy } });
}

describe("copies under a pod quota", () => {
  for (const [quota, copies] of [
    [2, 3],
    [3, 12],
  ]) {
    it(`take turns: ${copies} with room for ${quota} pods`, async () => {
      const cluster = await goldenCluster();
      cluster.api.podQuotas.set(GOLDEN, quota);
      const names = Array.from({ length: copies }, (_, at) => `vm-${at}`);
      for (const name of names)
        await cluster.api.create(ADMIN, dataVolumeIn(TEAM, name, fromClaim("base"), COPY_CLASS));
      for (const name of names) assert.deepEqual(await outcome(cluster, name), ["Succeeded", BASE]);
    });
  }

  it("leave the only pod to an import, and finish when the quota is raised", async () => {
    const cluster = await goldenCluster();
    cluster.api.podQuotas.set(GOLDEN, 1);
    await start(cluster, fromClaim("base"), COPY_CLASS);
    assert.deepEqual(await outcome(cluster), ["ErrExceededQuota", undefined]);
    assert.match(messages(cluster), /room for two pods/);
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "other", fromUrl("base")));
    assert.deepEqual(await outcome(cluster, "other"), ["Succeeded", BASE]);
    cluster.api.podQuotas.set(GOLDEN, 2);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });
});

it("a disk whose prime exceeds the storage quota says that it needs twice its size", async () => {
  const cluster = await goldenCluster();
  const create = cluster.api.create.bind(cluster.api);
  cluster.api.create = async (user, object) => {
    if (object.metadata?.name.startsWith("prime-")) throw new ApiError(403, "Forbidden", "exceeded quota: storage");
    return await create(user, object);
  };
  await start(cluster, { source: { blank: {} } });
  assert.deepEqual(await outcome(cluster), ["ErrExceededQuota", undefined]);
  assert.match(messages(cluster), /twice its size/);
});

describe("a grant", () => {
  async function waitingClone() {
    const cluster = await goldenCluster();
    cluster.api.permissions.add(`${TENANT} ${GOLDEN}`);
    await start(cluster, fromClaim("base"), WAITING_CSI_CLASS, { user: TENANT });
    await cluster.settle();
    cluster.api.permissions.clear();
    return cluster;
  }
  const replace = async (cluster) =>
    await cluster.annotate(vm(cluster), { [ANNOTATIONS.cloneGrant]: null, [ANNOTATIONS.cloneGrantUsed]: null }, TENANT);

  it("survives the replacement of a waiting clone's manifest", async () => {
    const cluster = await waitingClone();
    await replace(cluster);
    await cluster.api.create(ADMIN, userPod(TEAM, "vm", "vm"));
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("covers no second PVC after that", async () => {
    const cluster = await waitingClone();
    await replace(cluster);
    cluster.model.remove(target(cluster));
    assert.deepEqual(await outcome(cluster), ["CloneUnauthorized", undefined]);
    assert.match(messages(cluster), /when tenant has permission/);
  });

  it("of a restored clone that only waited names the account that needs the permission, which is enough", async () => {
    const cluster = await waitingClone();
    await restore(cluster, TEAM);
    assert.deepEqual(await outcome(cluster), ["CloneUnauthorized", undefined]);
    assert.match(messages(cluster), new RegExp(`after a restore.* when ${TEAM_ACCOUNT} has permission`));
    cluster.api.permissions.add(`${TEAM_ACCOUNT} ${GOLDEN}`);
    await cluster.annotate(vm(cluster), IMMEDIATE);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("for an image that was collected advises a renewal, which takes the newest", async () => {
    const cluster = await goldenCluster({ importsToKeep: 1 }, [1]);
    await start(cluster, fromDataSource("os"));
    await cluster.settle();
    await publish(cluster, 2);
    await cluster.settle();
    cluster.model.remove(target(cluster));
    assert.deepEqual(await outcome(cluster), ["CloneWithoutSource", undefined]);
    assert.match(messages(cluster), /"renew"/);
    await cluster.annotate(vm(cluster), { [ANNOTATIONS.cloneGrant]: "renew" });
    assert.deepEqual(await outcome(cluster), ["Succeeded", cluster.contentOf(target(cluster, importOf(2)))]);
  });
});

describe("a restored PVC that waits for a consumer", () => {
  it("is bound for its cron, which publishes it", async () => {
    const source = { registry: { url: "docker://registry.example.org/os" } };
    const cluster = await goldenCluster({ template: { spec: { source, pvc: claimSpec(WAITING_CSI_CLASS) } } }, [1]);
    const image = cluster.contentOf(target(cluster, importOf(1)));
    await restore(cluster, GOLDEN, true);
    cluster.model.imageFor = () => "imported again";
    assert.deepEqual(await outcome(cluster, importOf(1)), ["Succeeded", image]);
    const { status } = cluster.find("DataImportCron", GOLDEN, "cron");
    assert.equal(findCondition(status.conditions, "UpToDate").status, "True");
    assert.deepEqual(cluster.all("Pod"), []);
  });

  it("is left to its VM, until a clone needs it", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "disk", fromUrl("base"), WAITING_CSI_CLASS, IMMEDIATE));
    await cluster.settle();
    await restore(cluster, GOLDEN, true);
    assert.deepEqual(await outcome(cluster, "disk"), ["WaitForFirstConsumer", undefined]);
    assert.doesNotMatch(JSON.stringify(vm(cluster, "disk").status), /set the annotation/);
    await start(cluster, fromClaim("disk"), WAITING_CSI_CLASS);
    await cluster.settle(3);
    assert.deepEqual(
      [target(cluster, "disk").status.phase, vm(cluster).status.phase],
      ["Pending", "PendingPopulation"],
    );
    await cluster.annotate(vm(cluster), IMMEDIATE);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    assert.deepEqual(cluster.all("Pod"), []);
  });

  for (const [what, more] of [
    ["be empty", {}],
    ["be any that its own selector matches", { selector: { matchLabels: { disk: "ssd" } } }],
    ["be a CSI clone of a PVC that may be half written", { dataSourceRef: { kind: PVC, name: "base" } }],
  ] as const) {
    it(`is not bound if its volume would ${what}`, async () => {
      const cluster = await goldenCluster();
      const annotations = { [ANNOTATIONS.populatedFor]: "disk" };
      await cluster.api.create(ADMIN, claimIn(GOLDEN, "disk", claimSpec(WAITING_CSI_CLASS, more), { annotations }));
      await start(cluster, fromClaim("disk"));
      assert.deepEqual(await outcome(cluster), ["ImportPVCNotReady", undefined]);
    });
  }
});

it("a cron finishes an import whose PVC was restored without its DataVolume", async () => {
  const cluster = await goldenCluster({}, []);
  cluster.model.imageFor = () => undefined;
  await publish(cluster, 1);
  await cluster.settle();
  const [claim] = backUp([target(cluster, importOf(1))], false);
  const cron = cluster.find("DataImportCron", GOLDEN, "cron");
  for (const object of [cron, vm(cluster, importOf(1))]) cluster.model.remove(object);
  await cluster.settle();
  cluster.model.imageFor = () => "image";
  for (const object of [claim, ...backUp([cron], false)]) await cluster.api.create(ADMIN, object);
  assert.deepEqual(await outcome(cluster, importOf(1)), ["Succeeded", "image"]);
});

it("a prime that stays Terminating names the pod that keeps it", async () => {
  const cluster = await goldenCluster();
  await start(cluster, fromUrl("endless"));
  await cluster.settle();
  const prime = cluster.find(PVC, TEAM, `prime-${target(cluster).metadata.uid}`);
  await cluster.api.create(ADMIN, userPod(TEAM, "debugger", prime.metadata.name));
  await cluster.settle();
  cluster.model.remove(cluster.find(PVC, TEAM, prime.metadata.name));
  assert.deepEqual(await outcome(cluster), ["WaitingForDeletion", undefined]);
  assert.match(messages(cluster), /until pod debugger is deleted/);
});

it("a PVC whose populator source is gone says so, and is filled once that is back", async () => {
  const cluster = await goldenCluster();
  const dataSourceRef = { apiGroup: GROUP, kind: "VolumeImportSource", name: "os" };
  await cluster.api.create(
    ADMIN,
    cdiObject("DataVolume", TEAM, "vm", { pvc: claimSpec(CSI_CLASS, { dataSourceRef }) }),
  );
  assert.deepEqual(await outcome(cluster), ["PopulatorSourceNotFound", undefined]);
  await cluster.api.create(ADMIN, cdiObject("VolumeImportSource", TEAM, "os", fromUrl("os")));
  assert.deepEqual(await outcome(cluster), ["Succeeded", `${TEAM} http://images.example.org/os`]);
});

describe("a driver that clones only within a class", () => {
  async function strictCluster() {
    const cluster = await goldenCluster();
    cluster.model.isDriverStrict = true;
    return cluster;
  }

  for (const strategy of ["csi-clone", "snapshot"]) {
    it(`has its refusal of a ${strategy} shown, and a changed strategy takes effect`, async () => {
      const cluster = await strictCluster();
      await setStrategy(cluster, CLONING_CLASS, strategy);
      await start(cluster, fromClaim("base"), CLONING_CLASS);
      assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
      assert.match(messages(cluster), /another pool.*cloneType=copy/);
      const { uid } = target(cluster).metadata;
      await setStrategy(cluster, CLONING_CLASS, "copy");
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
      assert.deepEqual([target(cluster).metadata.uid, cluster.all("VolumeSnapshot")], [uid, []]);
    });
  }

  async function withSnapshot(cluster) {
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "disk", fromUrl("base"), COPY_CLASS));
    await cluster.settle();
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "snapshot" }, "disk", undefined));
    await cluster.settle();
    return { source: { snapshot: { namespace: GOLDEN, name: "snapshot" } } };
  }

  it("copies a snapshot if the profile says so, as soon as the driver calls the restore invalid", async () => {
    const cluster = await strictCluster();
    await setStrategy(cluster, CLONING_CLASS, "copy");
    await start(cluster, await withSnapshot(cluster), CLONING_CLASS);
    await cluster.runFor(15);
    assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.cloneType], "copy");
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("restores a snapshot within its class, although the profile says copy", async () => {
    const cluster = await strictCluster();
    await start(cluster, await withSnapshot(cluster), COPY_CLASS);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.cloneType], "snapshot");
  });

  it("keeps a snapshot's refused restore until the PVC asks for a copy", async () => {
    const cluster = await strictCluster();
    await start(cluster, await withSnapshot(cluster), CLONING_CLASS);
    assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
    await cluster.annotate(target(cluster), { [ANNOTATIONS.cloneType]: "copy" });
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("names the snapshot that keeps a refused PVC from being replaced", async () => {
    const cluster = await strictCluster();
    await start(cluster, fromClaim("base"), CLONING_CLASS);
    await cluster.settle();
    const name = `tmp-pvc-${target(cluster).metadata.uid}`;
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "nightly" }, name, undefined));
    await setStrategy(cluster, CLONING_CLASS, "copy");
    await cluster.settle();
    assert.match(messages(cluster), /until VolumeSnapshot nightly is deleted/);
  });

  it("does not copy an unfinished PVC that has replaced the source while it waited", async () => {
    const cluster = await strictCluster();
    await start(cluster, fromClaim("base"), CLONING_CLASS);
    await cluster.settle();
    cluster.model.remove(vm(cluster, "base"));
    await cluster.settle();
    const inPlace = { [ANNOTATIONS.usePopulator]: "false" };
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "base", fromUrl("endless"), CSI_CLASS, inPlace));
    await cluster.settle();
    cluster.model.isDriverStrict = false;
    assert.deepEqual(await outcome(cluster), ["ImportPVCNotReady", undefined]);
    cluster.model.imageFor = () => "new image";
    assert.deepEqual(await outcome(cluster), ["Succeeded", "new image"]);
  });

  for (const isReplaced of [false, true]) {
    it(`copies the snapshot that was taken of a source that is ${isReplaced ? "replaced" : "gone"}`, async () => {
      const cluster = await strictCluster();
      await setStrategy(cluster, CLONING_CLASS, "snapshot");
      await start(cluster, fromClaim("base"), CLONING_CLASS);
      await cluster.settle();
      cluster.model.remove(vm(cluster, "base"));
      await cluster.settle();
      if (isReplaced) await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "base", fromUrl("other")));
      await cluster.annotate(target(cluster), { [ANNOTATIONS.cloneType]: "copy" });
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    });
  }

  it("copies the snapshot that was taken, while the source's VM runs again", async () => {
    const cluster = await strictCluster();
    await setStrategy(cluster, CLONING_CLASS, "snapshot");
    await start(cluster, fromClaim("base"), CLONING_CLASS);
    await cluster.settle();
    await cluster.api.create(ADMIN, userPod(GOLDEN, "vm-base", "base"));
    cluster.model.write(target(cluster, "base").spec.volumeName, "later");
    await setStrategy(cluster, CLONING_CLASS, "copy");
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("leaves no volume behind that a snapshot was restored to in a class that retains them", async () => {
    const cluster = await strictCluster();
    const from = await withSnapshot(cluster);
    await cluster.patch(cluster.find("StorageClass", undefined, COPY_CLASS), { reclaimPolicy: "Retain" });
    await start(cluster, from, LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    assert.deepEqual(
      cluster.all("PersistentVolume").filter(({ status }) => status.phase !== "Bound"),
      [],
    );
  });

  it("finishes a copy whose snapshot is deleted once that is restored", async () => {
    const cluster = await strictCluster();
    const from = await withSnapshot(cluster);
    cluster.api.podQuotas.set(GOLDEN, 0);
    await start(cluster, from, LOCAL_CLASS);
    await cluster.settle(3);
    cluster.model.remove(cluster.find("VolumeSnapshot", GOLDEN, "snapshot"));
    cluster.api.podQuotas.clear();
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("gets a snapshot's own class to restore it for a copy", async () => {
    const cluster = await strictCluster();
    await start(cluster, await withSnapshot(cluster), LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });

  it("has its refusal of another class shown, and an annotation chooses the right one", async () => {
    const cluster = await strictCluster();
    const from = await withSnapshot(cluster);
    cluster.model.remove(vm(cluster, "disk"));
    await cluster.settle();
    await start(cluster, from, LOCAL_CLASS);
    assert.deepEqual(await outcome(cluster), ["ProvisioningFailed", undefined]);
    assert.match(messages(cluster), new RegExp(`another pool.*${ANNOTATIONS.restoreClass}`));
    await cluster.annotate(cluster.find("VolumeSnapshot", GOLDEN, "snapshot"), {
      [ANNOTATIONS.restoreClass]: COPY_CLASS,
    });
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });
});

describe("a clone by the storage", () => {
  const untilWrite = async (cluster, write) =>
    await cluster.run(200, () => cluster.writes.slice(-4).some((one) => one.startsWith(write)));

  for (const [className, write] of [
    [CSI_CLASS, "create VolumeSnapshot"],
    [CLONING_CLASS, "create PersistentVolumeClaim tmp-pvc"],
  ]) {
    const copyIn = (cluster) =>
      [...cluster.all("VolumeSnapshot"), ...cluster.all(PVC)].find(({ metadata }) => metadata.name.startsWith("tmp-"));

    async function requested() {
      const cluster = await goldenCluster();
      await start(cluster, fromClaim("base"), className);
      await untilWrite(cluster, write);
      return cluster;
    }

    function deleteSourceUnseen(cluster): void {
      cluster.model.remove(vm(cluster, "base") ?? cluster.find(PVC, GOLDEN, "base"));
      cluster.runWithoutController(20);
    }

    it(`finishes although its source is deleted once the copy was seen, on ${className}`, async () => {
      const cluster = await requested();
      await cluster.run(200, () => ANNOTATIONS.copyAccepted in copyIn(cluster).metadata.annotations);
      deleteSourceUnseen(cluster);
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    });

    it(`keeps a copy that was not seen beside its source until a user accepts it, on ${className}`, async () => {
      const cluster = await requested();
      cluster.runWithoutController(10);
      deleteSourceUnseen(cluster);
      await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "base", fromUrl("other")));
      assert.deepEqual(await outcome(cluster), ["CloneWithoutSource", undefined]);
      assert.match(messages(cluster), new RegExp(`${copyIn(cluster).metadata.name} may hold.*copy-accepted=true`));
      await cluster.annotate(copyIn(cluster), { [ANNOTATIONS.copyAccepted]: "true" });
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    });

    it(`does not hand over the copy of a replacement that came and went unseen, on ${className}`, async () => {
      const cluster = await goldenCluster();
      const { model } = cluster;
      // The storage does not get to the request.
      const step = model.step.bind(model);
      const ofKind = model.ofKind.bind(model);
      model.step = (first) => {
        model.ofKind = (kind) => ofKind(kind).filter(({ metadata }) => !metadata.name.startsWith("tmp-"));
        const hasStepped = step(first);
        model.ofKind = ofKind;
        return hasStepped;
      };
      await start(cluster, fromClaim("base"), className);
      await cluster.settle(2);
      deleteSourceUnseen(cluster);
      await cluster.api.create(ADMIN, claimIn(GOLDEN, "base"));
      model.step = step;
      cluster.runWithoutController(20);
      deleteSourceUnseen(cluster);
      assert.equal(cluster.contentOf(copyIn(cluster)), "empty");
      assert.deepEqual(await outcome(cluster), ["CloneWithoutSource", undefined]);
      model.remove(copyIn(cluster));
      await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "base", fromUrl("base")));
      assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    });
  }

  it("becomes a copy if the restored volume is too small and cannot be expanded", async () => {
    const cluster = await goldenCluster();
    await start(cluster, fromClaim("base"));
    await untilWrite(cluster, "create VolumeSnapshot");
    cluster.runWithoutController(10);
    await cluster.patch(cluster.all("VolumeSnapshot")[0], {
      metadata: { annotations: { [ANNOTATIONS.sourceSize]: null } },
      status: { restoreSize: "100Mi" },
    });
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
    assert.equal(vm(cluster).metadata.annotations[ANNOTATIONS.cloneType], "copy");
  });

  it("does not take a copy's empty PVC for its result when the strategy's annotation is edited", async () => {
    const cluster = await goldenCluster();
    await start(cluster, fromClaim("base"), COPY_CLASS);
    await untilWrite(cluster, "create PersistentVolumeClaim tmp-pvc");
    await cluster.annotate(target(cluster), { [ANNOTATIONS.cloneType]: "csi-clone" });
    assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
  });
});

it("a waiting clone follows a DataSource of its namespace whose earlier source is deleted", async () => {
  const cluster = await goldenCluster();
  const dataSource = await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "os", fromClaim("secret")));
  await start(cluster, fromDataSource("os"), WAITING_CSI_CLASS, { namespace: GOLDEN });
  await cluster.settle();
  await cluster.patch(dataSource, { spec: fromClaim("base") });
  cluster.model.remove(vm(cluster, "secret"));
  await cluster.settle();
  await cluster.annotate(vm(cluster), IMMEDIATE);
  assert.deepEqual(await outcome(cluster), ["Succeeded", BASE]);
});

describe("a DataVolume that waits for a consumer", () => {
  for (const [title, className, advice] of [
    ["offers a pod if that has to wait for the disk", WAITING_CSI_CLASS, /start a VM or pod that uses the PVC, or set/],
    ["offers no pod if that would get the empty volume", LOCAL_CLASS, /start a VM that uses the PVC, or set/],
  ]) {
    it(title, async () => {
      const cluster = await goldenCluster();
      await cluster.api.create(
        ADMIN,
        cdiObject("DataVolume", TEAM, "vm", { ...fromClaim("base"), pvc: claimSpec(className) }),
      );
      await cluster.settle();
      assert.match(messages(cluster), advice);
    });
  }
});

describe("a DataVolume with an external data source", () => {
  for (const [what, source] of Object.entries({
    "another populator": { dataSourceRef: { apiGroup: "populator.example.org", kind: "Slow", name: "s" } },
    "the driver": { dataSourceRef: { kind: PVC, name: "missing" } },
  })) {
    it(`asks for a consumer only until it has one, while it waits for ${what}`, async () => {
      const cluster = await goldenCluster();
      await cluster.api.create(
        ADMIN,
        cdiObject("DataVolume", TEAM, "vm", { pvc: claimSpec(WAITING_CSI_CLASS, source) }),
      );
      await cluster.settle();
      assert.match(messages(cluster), /start a VM or pod/);
      await cluster.annotate(target(cluster), { [ANNOTATIONS.selectedNode]: "node-1" });
      await cluster.settle();
      assert.equal(vm(cluster).status.phase, "PendingPopulation");
      assert.doesNotMatch(messages(cluster), /start a VM or pod/);
    });
  }
});
