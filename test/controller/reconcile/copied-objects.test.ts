/**
 * PVCs whose metadata was copied, stripped or left by CDI, with the real reconciler and webhook on the model.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { snapshotOf } from "../../../controller/plan/common/snapshots.ts";
import { STRATEGY_CLASSES } from "../../support/cluster/clone-run.ts";
import { CSI_CLASS, WAITING_CSI_CLASS, LOCAL_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  claimSpec,
  claimIn,
  cdiObject,
  dataVolumeIn,
  fromUrl,
  fromClaim,
  cloneReference,
  goldenCluster,
  GOLDEN,
  TEAM,
  PVC,
  stateOf,
} from "../../support/cluster/simulation/objects.ts";
import { restoredClaim, copyOf, restoreNamespace } from "../../support/cluster/simulation/other-programs.ts";

async function withDisk(from, className = CSI_CLASS) {
  const cluster = await goldenCluster();
  await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "disk", from, className));
  await cluster.settle();
  return { cluster, claim: cluster.find(PVC, GOLDEN, "disk") };
}

describe("a PVC that is labelled applyStorageProfile", () => {
  const labels = { [LABELS.applyProfile]: "true" };
  const snapshot = { kind: "VolumeSnapshot", name: "snapshot" };
  for (const [what, spec, more, request] of [
    ["gets the filesystem overhead if it is new", {}, {}, "1138166334"],
    ["keeps its size if its dataSourceRef is a snapshot", { dataSourceRef: snapshot }, {}, "1Gi"],
    ["keeps its size if its dataSource is a snapshot", { dataSource: snapshot }, {}, "1Gi"],
    ["keeps its size if Velero restores it", {}, { [LABELS.restoreName]: "restore" }, "1Gi"],
  ] as const) {
    it(what, async () => {
      const cluster = await goldenCluster();
      const claim = claimIn(TEAM, "state", claimSpec(CSI_CLASS, { volumeMode: "Filesystem", ...spec }), {
        labels: { ...labels, ...more },
        annotations: { own: "kept", "cdi.kubevirt.io/fsOverheadBytes": "1" },
      });
      const { metadata, spec: completed } = await cluster.api.create(ADMIN, claim);
      assert.equal(completed.resources.requests.storage, request);
      assert.deepEqual(metadata.annotations, {
        own: "kept",
        "cdi.kubevirt.io/originalRequestedSizeBytes": "1073741824",
        ...(request !== "1Gi" && { "cdi.kubevirt.io/fsOverheadBytes": "64424510" }),
      });
    });
  }

  for (const kind of [PVC, "VolumeSnapshot"]) {
    for (const [way, from, to, request] of [
      ["VolumeCloneSource", "Block", "Filesystem", "1315962880"],
      ["VolumeCloneSource", "Block", "Block", "1073741824"],
      ["VolumeCloneSource", "Filesystem", "Filesystem", "1073741824"],
      ["dataSource", "Block", "Block", "1073741824"],
      ["dataSource", "Filesystem", "Filesystem", "1073741824"],
      ["dataSource", "Block", "Filesystem", "1073741824"],
    ] as const) {
      it(`requests ${request} bytes of ${to} for a 1Gi ${from} ${kind} in a ${way}`, async () => {
        const cluster = await goldenCluster();
        await cluster.api.create(ADMIN, claimIn(TEAM, "source", claimSpec(CSI_CLASS, { volumeMode: from })));
        await cluster.settle();
        await cluster.api.create(ADMIN, snapshotOf({ namespace: TEAM, name: "source" }, "source", undefined));
        const source = { kind, name: "source" };
        await cluster.api.create(ADMIN, cdiObject("VolumeCloneSource", TEAM, "source", { source }));
        await cluster.settle();
        const reference = way === "dataSource" ? { dataSource: source } : cloneReference("source");
        const spec = claimSpec(CSI_CLASS, { volumeMode: to, resources: {}, ...reference });
        const claim = await cluster.api.create(ADMIN, claimIn(TEAM, "copy", spec, { labels }));
        assert.equal(claim.spec.resources.requests.storage, request);
      });
    }
  }
});

describe("decant's annotations on a copied or restored PVC", () => {
  it("do not cause the disk to be overwritten when only CDI's annotations were stripped", async () => {
    const { cluster, claim } = await withDisk(fromClaim("base"), LOCAL_CLASS);
    const { metadata } = restoredClaim(claim, "restored", "any");
    const restored = await cluster.api.create(ADMIN, { ...claimIn(GOLDEN, "restored"), metadata });
    while (cluster.model.step());
    cluster.model.write(`pvc-${restored.metadata.uid}`, "own data");
    const before = cluster.writes.length;
    await cluster.settle();
    assert.deepEqual(
      [cluster.contentOf(cluster.find(PVC, GOLDEN, "restored")), cluster.writes.slice(before)],
      ["own data", []],
    );
  });

  it("do not keep a corrected copy of a failed import from starting", async () => {
    const { cluster, claim } = await withDisk(fromUrl("bad"), LOCAL_CLASS);
    assert.ok(claim.metadata.annotations[ANNOTATIONS.terminal]);
    const url = fromUrl("good").source.http.url;
    await cluster.api.create(
      ADMIN,
      applyPatch(copyOf(claim, "copy"), { metadata: { annotations: { [ANNOTATIONS.importEndpoint]: url } } }),
    );
    await cluster.settle();
    assert.equal(cluster.contentOf(cluster.find(PVC, GOLDEN, "copy")), `${GOLDEN} ${url}`);
  });

  it("do not decide the source of a copy that names another VolumeCloneSource", async () => {
    const cluster = await goldenCluster();
    for (const name of ["base", "secret"]) {
      await cluster.api.create(ADMIN, cdiObject("VolumeCloneSource", GOLDEN, name, { source: { kind: PVC, name } }));
    }
    await cluster.api.create(ADMIN, claimIn(GOLDEN, "first", claimSpec(WAITING_CSI_CLASS, cloneReference("secret"))));
    await cluster.settle();
    const copy = {
      ...copyOf(cluster.find(PVC, GOLDEN, "first"), "second"),
      spec: claimSpec(CSI_CLASS, cloneReference("base")),
    };
    await cluster.api.create(ADMIN, copy);
    await cluster.settle();
    assert.match(cluster.contentOf(cluster.find(PVC, GOLDEN, "second")), /base$/);
  });

  it("do not let an unfinished in-place clone of a snapshot serve as a clone source after a restore", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, snapshotOf({ namespace: GOLDEN, name: "snapshot" }, "base", undefined));
    const source = { snapshot: { namespace: GOLDEN, name: "snapshot" } };
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "disk", { source }, LOCAL_CLASS));
    while (cluster.contentOf(cluster.find(PVC, GOLDEN, "disk")) !== "half") await cluster.step();
    await restoreNamespace(cluster, GOLDEN, false, async () => undefined);
    await cluster.api.create(ADMIN, dataVolumeIn(GOLDEN, "clone", fromClaim("disk")));
    await cluster.settle();
    assert.equal(stateOf(cluster.find("DataVolume", GOLDEN, "clone")), "ImportPVCNotReady");
  });

  it("do not cause a finished PVC to be deleted for a stale list of static PVs", async () => {
    const { cluster, claim } = await withDisk(fromUrl("good"), LOCAL_CLASS);
    await cluster.annotate(cluster.find("PersistentVolume", undefined, claim.spec.volumeName), {
      "pv.kubernetes.io/provisioned-by": "any",
    });
    await cluster.annotate(claim, { [ANNOTATIONS.volumeList]: '["other"]' });
    await cluster.settle();
    assert.equal(cluster.find(PVC, GOLDEN, "disk").metadata.uid, claim.metadata.uid);
  });
});

describe("an upload worker", () => {
  it("is deleted when its PVC no longer asks for an upload, so that the PVC can be deleted", async () => {
    const cluster = await goldenCluster();
    cluster.model.imageFor = () => undefined;
    await cluster.api.create(
      ADMIN,
      claimIn(TEAM, "disk", undefined, { annotations: { [ANNOTATIONS.uploadTarget]: "" } }),
    );
    await cluster.settle();
    assert.equal(cluster.all("Pod").length, 1);
    await cluster.annotate(cluster.find(PVC, TEAM, "disk"), { [ANNOTATIONS.uploadTarget]: null });
    cluster.model.remove(cluster.find(PVC, TEAM, "disk"));
    await cluster.settle();
    assert.deepEqual([...cluster.all("Pod"), ...cluster.all(PVC, TEAM)], []);
  });
});

describe("a host-assisted clone with retainAfterCompletion", () => {
  for (const [namespace, kept] of [
    [GOLDEN, ["Succeeded"]],
    [TEAM, []],
  ] as const) {
    it(`into ${namespace} ${kept.length > 0 ? "keeps its exited source pod" : "keeps no pod in the source's namespace"}`, async () => {
      const cluster = await goldenCluster();
      await cluster.api.create(
        ADMIN,
        dataVolumeIn(namespace, "disk", fromClaim("base"), STRATEGY_CLASSES.copy, { [ANNOTATIONS.podRetain]: "true" }),
      );
      await cluster.settle();
      const senders = () => cluster.all("Pod").filter(({ metadata }) => metadata.name.endsWith("-source-pod"));
      assert.equal(stateOf(cluster.find("DataVolume", namespace, "disk")), "Succeeded");
      assert.deepEqual(
        senders().map(({ status }) => status.phase),
        kept,
      );
      cluster.model.remove(cluster.find("DataVolume", namespace, "disk"));
      await cluster.settle();
      assert.deepEqual(cluster.all("Pod"), []);
    });
  }
});

describe("leftovers from CDI", () => {
  it("a waiting clone's finalizer and VolumeCloneSource are removed when it succeeds", async () => {
    const cluster = await goldenCluster();
    const { spec } = dataVolumeIn(GOLDEN, "disk", fromClaim("base"));
    const finalizers = ["cdi.kubevirt.io/dataVolumeFinalizer", "example.org/other"];
    const { metadata } = await cluster.api.create(ADMIN, cdiObject("DataVolume", GOLDEN, "disk", spec, { finalizers }));
    for (const name of [`volume-clone-source-${metadata.uid}`, "of-a-user"]) {
      await cluster.api.create(
        ADMIN,
        cdiObject("VolumeCloneSource", GOLDEN, name, { source: { kind: PVC, name: "base" } }),
      );
    }
    await cluster.settle();
    assert.deepEqual(cluster.find("DataVolume", GOLDEN, "disk").metadata.finalizers, ["example.org/other"]);
    assert.deepEqual(
      cluster.all("VolumeCloneSource").map((one) => one.metadata.name),
      ["of-a-user"],
    );
  });

  it("a DataImportCron's finalizer is removed at once", async () => {
    const cluster = await goldenCluster({}, [1]);
    await cluster.patch(cluster.find("DataImportCron", GOLDEN, "cron"), {
      metadata: { finalizers: ["cdi.kubevirt.io/dataImportCronFinalizer"] },
    });
    await cluster.settle();
    assert.deepEqual(cluster.find("DataImportCron", GOLDEN, "cron").metadata.finalizers, []);
  });
});
