/**
 * Only what a user has applied belongs to an ApplySet or an Argo CD Application, since the tool deletes every other member.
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
