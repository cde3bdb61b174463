import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { checkGoingBack } from "../../../controller/doctor/check-going-back.ts";
import { WAITING_CSI_CLASS } from "../../support/cluster/objects.ts";
import { ADMIN } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  TEAM,
  cdiObject,
  claimIn,
  claimSpec,
  dataVolumeIn,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
} from "../../support/cluster/simulation/objects.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { IMAGEIO } from "../../support/cluster/simulation/warm-migration.ts";

const waiting = (name, from, annotations?) => dataVolumeIn(TEAM, name, from, WAITING_CSI_CLASS, annotations);

const rowsOf = (objects) =>
  checkGoingBack({ list: async ({ kind }) => ({ items: objects.filter((one) => one.kind === kind) }) });

async function rowsFor(...objects) {
  const cluster = await goldenCluster();
  for (const object of objects) await cluster.api.create(ADMIN, object);
  await cluster.settle();
  return await checkGoingBack({ list: async ({ kind }) => ({ items: cluster.all(kind) }) });
}

describe("checkGoingBack", () => {
  it("lists the unfinished clones whose disk comes from another namespace", async () => {
    const rows = await rowsFor(
      cdiObject("DataSource", TEAM, "outward", fromClaim("base")),
      cdiObject("DataSource", GOLDEN, "inward", fromClaim("mine", TEAM)),
      waiting("pvc", fromClaim("base")),
      waiting("snapshot", { source: { snapshot: { namespace: GOLDEN, name: "base" } } }),
      waiting("outward", fromDataSource("outward", TEAM)),
      waiting("future", fromDataSource("future")),
      waiting("inward", fromDataSource("inward")),
      waiting("within", fromClaim("mine", TEAM)),
      waiting("import", fromUrl("os")),
      dataVolumeIn(TEAM, "finished", fromClaim("base")),
    );
    assert.deepEqual(rows, [
      { name: "clones across namespaces", found: "team/pvc, team/snapshot, team/outward, team/future" },
    ]);
  });

  it("lists a warm migration that is past its first stage", async () => {
    const checkpoints = [
      { previous: "", current: "one" },
      { previous: "one", current: "two" },
    ];
    const rows = await rowsFor(waiting("warm", { source: IMAGEIO, checkpoints }));
    assert.deepEqual(rows, [{ name: "warm migrations", found: "team/warm" }]);
  });

  it("lists no restored disk for deletion, and names the one that CDI may overwrite", async () => {
    const restored = (name) =>
      claimIn(TEAM, name, claimSpec(WAITING_CSI_CLASS), { annotations: { [ANNOTATIONS.populatedFor]: name } });
    const rows = await rowsFor(
      restored("clone"),
      waiting("clone", fromClaim("base")),
      restored("member"),
      waiting("member", fromUrl("os"), { [ANNOTATIONS.member]: "root.img" }),
      waiting("before-its-pvc", fromClaim("base"), { [ANNOTATIONS.prePopulated]: "before-its-pvc" }),
      cdiObject("DataVolume", TEAM, "old-volume", {
        ...fromClaim("base"),
        pvc: claimSpec(WAITING_CSI_CLASS, { volumeName: "old" }),
      }),
      { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "old" }, spec: { capacity: { storage: "1Gi" } } },
    );
    assert.deepEqual(rows, [{ name: "disks that CDI may overwrite", found: "team/old-volume" }]);
  });

  it("lists a restored DataVolume as unfinished only if it is known that no volume can hold its disk", async () => {
    const empty = waiting("empty", fromUrl("os"), {
      [ANNOTATIONS.member]: "root.img",
      [ANNOTATIONS.usePopulator]: "false",
    });
    empty.metadata.labels = { [LABELS.restoreName]: "restore" };
    const claim = claimIn(TEAM, "empty", claimSpec(WAITING_CSI_CLASS), {
      labels: empty.metadata.labels,
      annotations: { [ANNOTATIONS.importSource]: "http" },
    });
    assert.deepEqual(await rowsOf([empty, claim]), [{ name: "unfinished DataVolumes", found: "team/empty" }]);
    const list = async ({ kind }) => {
      if (kind === "PersistentVolume") throw new ApiError(403, "Forbidden", "no");
      return { items: [empty, claim].filter((one) => one.kind === kind) };
    };
    assert.deepEqual(await checkGoingBack({ list }), [{ name: "disks that CDI may overwrite", found: "team/empty" }]);
  });

  for (const hidden of ["PersistentVolumeClaim", "DataSource"]) {
    const objects = [
      waiting("member", fromUrl("os"), { [ANNOTATIONS.member]: "root.img" }),
      cdiObject("DataVolume", TEAM, "unsized", { ...fromUrl("os"), storage: {} }),
    ];
    const failingWith = (error) => ({
      list: async ({ kind }) => {
        if (kind === hidden) throw error;
        return { items: objects.filter((one) => one.kind === kind) };
      },
    });

    it(`warns a user who may not list ${hidden}s, and lists no DataVolume for deletion`, async () => {
      const rows = await checkGoingBack(failingWith(new ApiError(403, "Forbidden", "no")));
      assert.deepEqual(
        rows.map(({ name, remedy }) => [name, remedy]),
        [
          ["DataVolumes without a size", undefined],
          ["disks not checked", undefined],
        ],
      );
    });

    it(`fails if listing ${hidden}s fails for another reason`, async () => {
      const error = new ApiError(500, "InternalError", "etcd is down");
      await assert.rejects(checkGoingBack(failingWith(error)), error);
    });
  }

  for (const request of ["importSource", "importEndpoint", "uploadTarget", "cloneRequest"]) {
    it(`names the restored or accepted PVCs that still have ${request}, until they are marked for CDI`, async () => {
      const claim = (name, annotations) =>
        claimIn(TEAM, name, claimSpec(WAITING_CSI_CLASS), {
          annotations: { [ANNOTATIONS[request]]: "", ...annotations },
        });
      const restored = { [ANNOTATIONS.createdForDataVolume]: "an-earlier-uid" };
      const objects = [
        { kind: "PersistentVolume", metadata: { name: "retained" }, spec: claimSpec(WAITING_CSI_CLASS) },
        claim("new", {}),
        claim("accepted", { [ANNOTATIONS.populatedFor]: "accepted" }),
        claim("alone", restored),
        claim("not-adopted", restored),
        waiting("not-adopted", fromClaim("base")),
        claim("marked", { ...restored, [ANNOTATIONS.populatedFor]: "marked", [ANNOTATIONS.podPhase]: "Succeeded" }),
      ];
      const rows = await rowsOf(objects);
      assert.deepEqual(rows, [
        { name: "disks that CDI may overwrite", found: "team/accepted, team/alone, team/not-adopted" },
      ]);
    });
  }
});
