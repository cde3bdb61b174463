/**
 * Only what a user has applied carries a deployment tool's marks, since the tool may prune or adopt any object that has them.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  cdiObject,
  claimIn,
  claimSpec,
  dataVolumeIn,
  fromUrl,
  goldenCluster,
} from "../../support/cluster/simulation/objects.ts";
import { deleteOrphaning } from "../../support/cluster/simulation/other-programs.ts";

const PART_OF = "applyset.kubernetes.io/part-of";
const labels = { [PART_OF]: "applyset-abc-v1", team: "web" };

const kindsWith = (cluster, label) =>
  cluster.model
    .all()
    .filter(({ metadata }) => metadata.labels?.[label])
    .map(({ kind }) => kind);

describe("the label of an ApplySet", () => {
  it("never reaches a DataVolume's PVCs or worker, unlike other labels", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, applyPatch(dataVolumeIn(TEAM, "vm", fromUrl("endless")), { metadata: { labels } }));
    cluster.onStep = () => assert.deepEqual(kindsWith(cluster, PART_OF), ["DataVolume"]);
    await cluster.settle();
    assert.deepEqual(kindsWith(cluster, "team"), ["DataVolume", PVC, PVC, "Pod"]);
  });

  it("is removed from existing PVCs, also from one that has outlived its DataVolume", async () => {
    const cluster = await goldenCluster();
    await deleteOrphaning(cluster, cluster.find("DataVolume", GOLDEN, "base"));
    for (const claim of cluster.all(PVC)) await cluster.patch(claim, { metadata: { labels } });
    cluster.restart();
    await cluster.settle();
    assert.deepEqual([kindsWith(cluster, PART_OF), kindsWith(cluster, "team")], [[], [PVC, PVC]]);
  });

  it("stays on a PVC that was applied itself, and does not reach its worker", async () => {
    const cluster = await goldenCluster();
    const annotations = { [ANNOTATIONS.importEndpoint]: "http://images.example.org/endless" };
    await cluster.api.create(ADMIN, claimIn(TEAM, "vm", claimSpec(CSI_CLASS), { labels, annotations }));
    await cluster.settle();
    assert.deepEqual([kindsWith(cluster, PART_OF), kindsWith(cluster, "team")], [[PVC], [PVC, "Pod"]]);
  });
});

describe("Argo CD's tracking annotation", () => {
  const ID = "argocd.argoproj.io/tracking-id";
  const tracked = (cluster) =>
    cluster.model
      .all()
      .filter(({ metadata }) => metadata.annotations?.[ID])
      .map(({ kind, metadata }) => `${kind} ${metadata.name}`);

  it("never reaches a DataVolume's PVCs", async () => {
    const cluster = await goldenCluster();
    const annotations = { [ID]: `app:cdi.kubevirt.io/DataVolume:${TEAM}/vm` };
    await cluster.api.create(ADMIN, dataVolumeIn(TEAM, "vm", fromUrl("os"), CSI_CLASS, annotations));
    cluster.onStep = () => assert.deepEqual(tracked(cluster), ["DataVolume vm"]);
    await cluster.settle();
  });

  it("is removed from an orphaned PVC, but stays on one that Argo CD applies itself", async () => {
    const cluster = await goldenCluster();
    await deleteOrphaning(cluster, cluster.find("DataVolume", GOLDEN, "base"));
    await cluster.annotate(cluster.find(PVC, GOLDEN, "base"), {
      [ID]: `app:cdi.kubevirt.io/DataVolume:${GOLDEN}/base`,
    });
    await cluster.annotate(cluster.find(PVC, GOLDEN, "secret"), { [ID]: `app:/${PVC}:${GOLDEN}/secret` });
    cluster.restart();
    await cluster.settle();
    assert.deepEqual(tracked(cluster), [`${PVC} secret`]);
  });
});

describe("the marks of other tools", () => {
  const marks = {
    labels: {
      "kustomize.toolkit.fluxcd.io/name": "vms",
      "helm.toolkit.fluxcd.io/name": "vm",
      "kapp.k14s.io/app": "1",
      "objectset.rio.cattle.io/hash": "a",
    },
    annotations: {
      "meta.helm.sh/release-name": "vm",
      "meta.helm.sh/release-namespace": TEAM,
      "kapp.k14s.io/identity": "v1",
      "objectset.rio.cattle.io/id": "default-vm",
      "config.k8s.io/owning-inventory": "1",
    },
  };
  const names = Object.keys({ ...marks.labels, ...marks.annotations });
  const marksOf = ({ metadata }) => names.filter((name) => name in { ...metadata.labels, ...metadata.annotations });
  const markedKinds = (cluster) =>
    cluster.model
      .all()
      .filter((one) => marksOf(one).length > 0)
      .map(({ kind }) => kind);

  it("never leave a DataVolume, unlike a mark that protects its disk", async () => {
    const cluster = await goldenCluster();
    const dataVolume = dataVolumeIn(TEAM, "vm", fromUrl("endless"), CSI_CLASS, { "helm.sh/resource-policy": "keep" });
    await cluster.api.create(ADMIN, applyPatch(dataVolume, { metadata: marks }));
    cluster.onStep = () => assert.deepEqual(markedKinds(cluster), ["DataVolume"]);
    await cluster.settle();
    assert.equal(cluster.find(PVC, TEAM, "vm").metadata.annotations["helm.sh/resource-policy"], "keep");
  });

  it("are removed from a DataVolume's PVC, but stay on one that its user has handed to a tool", async () => {
    const cluster = await goldenCluster();
    await deleteOrphaning(cluster, cluster.find("DataVolume", GOLDEN, "base"));
    for (const claim of cluster.all(PVC)) await cluster.patch(claim, { metadata: marks });
    await cluster.settle();
    assert.deepEqual(
      ["secret", "base"].map((name) => marksOf(cluster.find(PVC, GOLDEN, name))),
      [[], names],
    );
  });

  it("do not reach the temporary PVC of a PVC that a tool has applied", async () => {
    const cluster = await goldenCluster();
    await cluster.api.create(ADMIN, cdiObject("VolumeImportSource", TEAM, "os", fromUrl("endless")));
    const dataSourceRef = { apiGroup: "cdi.kubevirt.io", kind: "VolumeImportSource", name: "os" };
    await cluster.api.create(ADMIN, claimIn(TEAM, "vm", claimSpec(CSI_CLASS, { dataSourceRef }), marks));
    await cluster.settle();
    assert.deepEqual([cluster.all(PVC, TEAM).length, markedKinds(cluster)], [2, [PVC]]);
  });
});
