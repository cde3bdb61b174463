/**
 * Restores on the real cluster. Velero and KubeVirt do not run: the test makes the API calls that they make.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { KINDS } from "../../../controller/api/kinds.ts";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { backUp, restoredClaim } from "../../support/cluster/simulation/other-programs.ts";
import { requireTools } from "../../support/tools.ts";
import { requireRunningCluster } from "../cluster.ts";
import { takeSnapshot, untilTidy } from "./clones.ts";
import { clusterWithController } from "./controller.ts";
import { createCron, disk, pollNow, untilCondition, untilMoved } from "./crons.ts";
import { withServedImages } from "./served-images.ts";

const skip = requireRunningCluster() || requireTools("nginx");
const BACKED_UP = ["DataImportCron", "DataSource", "DataVolume", "PersistentVolumeClaim"];
const pluralOf = (kind) => KINDS.find((one) => one.kind === kind).plural;

describe("a restore", { skip, concurrency: true }, () => {
  const cluster = clusterWithController();
  const patchVolume = async (claim, spec) =>
    await cluster.api.request("PATCH", `/api/v1/persistentvolumes/${claim.spec.volumeName}`, { spec });

  it("of a golden namespace in Velero's order loses no import, and imports none again", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("latest.img", disk(1));
      await createCron(imports, "os", { http: { url: urlOf("latest.img") } }, { garbageCollect: "Never" });
      const first = await untilMoved(imports, "os");
      write("latest.img", disk(2));
      await pollNow(imports, "os");
      const second = await untilMoved(imports, "os", first);
      await untilTidy(imports, first, second);

      const objects: any[] = [];
      for (const kind of BACKED_UP) {
        const { apiVersion } = KINDS.find((one) => one.kind === kind);
        objects.push(...(await imports.all(pluralOf(kind))).map((object) => ({ ...object, apiVersion, kind })));
      }
      const claims = objects.filter(({ kind }) => kind === "PersistentVolumeClaim");
      // The retained volumes stand for those that Velero restores.
      for (const claim of claims) await patchVolume(claim, { persistentVolumeReclaimPolicy: "Retain" });
      for (const { kind, metadata } of objects) {
        if (kind !== "PersistentVolumeClaim") await imports.remove(pluralOf(kind), metadata.name);
        await imports.untilGone(pluralOf(kind), metadata.name);
      }
      // Velero keeps the claim's name. Without it, the other test's PVCs could bind these volumes.
      for (const claim of claims) await patchVolume(claim, { claimRef: { uid: null, resourceVersion: null } });

      for (const object of backUp(objects, true)) {
        // The cron has made the DataSource by then, which Velero leaves alone.
        if (object.kind === "DataSource") assert.equal(await untilMoved(imports, "os"), second);
        else await imports.create(pluralOf(object.kind), object);
      }
      for (const name of [first, second]) await imports.untilSucceeded(name);
      await untilCondition(imports, "os", "UpToDate");
      for (const { metadata, spec } of claims)
        assert.equal((await imports.claim(metadata.name)).spec.volumeName, spec.volumeName);
      for (const claim of claims) await patchVolume(claim, { persistentVolumeReclaimPolicy: "Delete" });
      await Promise.all([imports.holds(first, disk(1)), imports.holds(second, disk(2))]);
      await untilTidy(imports, first, second);
    });
  });

  it("of a VM's disk, as KubeVirt does it, binds and does not keep an outdated import from being collected", async () => {
    await withServedImages(cluster, async ({ imports, write, urlOf }) => {
      write("latest.img", disk(1));
      await createCron(imports, "os", { http: { url: urlOf("latest.img") } });
      await imports.start("vm", undefined, { spec: { sourceRef: { kind: "DataSource", name: "os" } } });
      const first = await untilMoved(imports, "os");
      await imports.untilSucceeded("vm");

      await takeSnapshot(imports, "vm", "vm-snapshot");
      const { status } = await imports.untilObject<any>(
        "volumesnapshots",
        "vm-snapshot",
        (found) => found.status?.readyToUse,
      );
      const restored = applyPatch(restoredClaim(await imports.claim("vm"), "restored", "vm-snapshot"), {
        metadata: { labels: { [LABELS.applyProfile]: "true" } },
        spec: { resources: { requests: { storage: status.restoreSize } } },
      });
      assert.ok(restored.metadata.annotations[ANNOTATIONS.cloneSource]);
      await imports.create("persistentvolumeclaims", restored);
      await imports.holds("restored", disk(1));

      write("latest.img", disk(2));
      await pollNow(imports, "os");
      await untilTidy(imports, await untilMoved(imports, "os", first), "vm", "vm-snapshot", "restored");
    });
  });
});
