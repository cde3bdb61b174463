/**
 * The controller is killed during the PV handover, and a user deletes an object of the import before it restarts.
 * No disk is lost and nothing is left behind.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Volume } from "../../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../../controller/api/names.ts";
import { reserveVolume } from "../../../controller/plan/data-volume/handover/volume-reservation.ts";
import { requireRunningCluster } from "../cluster.ts";
import { eventually } from "./eventually.ts";
import { withHeldImages } from "./held-images.ts";
import {
  assertFinalState,
  DELETED,
  deleteObject,
  DISKS,
  objectsOf,
  type Deleted,
  type ImportObjects,
} from "./import-objects.ts";
import type { Imports } from "./imports.ts";
import { clusterWithoutController, killBefore, patches, withController, type CallTest } from "./killed-controller.ts";

const skip = requireRunningCluster();
const POLICY = ["spec", "persistentVolumeReclaimPolicy"];

interface Moment {
  readonly title: string;
  /** An older release has reserved the PV in a patch of its own. */
  readonly wasReserved?: boolean;
  readonly isNext: CallTest;
  /** The UID in the PV's claimRef. */
  readonly holder: (objects: ImportObjects) => string | undefined;
  /** The PV's phase once the prime PVC is deleted. */
  readonly phaseWithoutPrime: string;
}

const MOMENTS: readonly Moment[] = [
  {
    title: "after 0.16.0 has set the PV to Retain, before its claimRef is changed",
    wasReserved: true,
    isNext: patches("PersistentVolume", ["spec", "claimRef"]),
    holder: ({ prime }) => prime?.metadata.uid,
    phaseWithoutPrime: "Released",
  },
  {
    title: "after the claimRef is changed, before the reclaim policy is restored",
    isNext: patches("PersistentVolume", POLICY, "Delete"),
    holder: ({ target }) => target.metadata.uid,
    phaseWithoutPrime: "Bound",
  },
];

describe("a PV handover survives a killed controller and a deleted object", { skip }, () => {
  const cluster = clusterWithoutController();

  for (const { title, wasReserved, isNext, holder, phaseWithoutPrime } of MOMENTS) {
    it(title, async () => {
      await withHeldImages(cluster, DISKS, async ({ imports, urlOf, release }) => {
        release();
        for (const what of DELETED) await imports.start(what, { http: { url: urlOf(what) } }, { volumeMode: "Block" });
        await killBefore(cluster, (call) => (isNext(call) ? call.name : undefined), DELETED.length);
        const before = new Map<Deleted, ImportObjects>();
        for (const what of DELETED) {
          const objects = await objectsOf(imports, what);
          if (wasReserved) {
            const filled = await volumeOf(imports, objects);
            const patch = JSON.stringify(reserveVolume(filled, objects.target.metadata));
            await cluster.kubectl(["patch", "pv", filled.metadata.name, "--type=merge", "-p", patch]);
          }
          const volume = await volumeOf(imports, objects);
          assert.equal(volume.spec.persistentVolumeReclaimPolicy, "Retain");
          assert.equal(volume.metadata.annotations?.[ANNOTATIONS.originalReclaimPolicy], "Delete");
          assert.equal(volume.spec.claimRef?.uid, holder(objects));
          before.set(what, objects);
        }
        await Promise.all(
          [...before].map(async ([what, objects]) => {
            // The worker would keep the prime PVC, which must be gone before the controller restarts.
            if (what === "prime" && objects.worker !== undefined) await deleteObject(imports, "worker", objects);
            await deleteObject(imports, what, objects);
          }),
        );
        const primeless = before.get("prime") ?? assert.fail();
        await eventually(async () => {
          assert.equal((await volumeOf(imports, primeless)).status?.phase, phaseWithoutPrime);
        });
        await withController(cluster, async () => {
          await assertFinalState(cluster, imports, before, ["source", "prime", "worker", "nothing"]);
        });
      });
    });
  }
});

async function volumeOf(imports: Imports, { prime }: ImportObjects): Promise<Volume> {
  assert.ok(prime);
  return await imports.volumeOf(prime);
}
