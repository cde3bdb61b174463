/**
 * The worker under CDI's controller, and a worker of decant's controller that CDI adopts.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { endingOf } from "../../controller/plan/data-volume/worker/ending.ts";
import { buildImage, buildLayer, digestOf, file, ociArchive } from "../support/builders/container-image.ts";
import { exitedWith, inPlaceTarget, workerIn } from "../support/cluster/worker-plan.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const DISK = Buffer.alloc(2 ** 20, 7);
const CDI_1_64 = { IMPORTER_FINAL_CHECKPOINT: "" };
const CDI_1_65 = { ...CDI_1_64, IMPORTER_CHECKSUM: "" };

const imageOf = (...disks) =>
  buildImage([
    buildLayer(
      disks.map((disk, at) => file(`disk/${at}.img`, disk)),
      "none",
    ),
  ]);

function damagedImage() {
  const layer = buildLayer([file("disk/a.img", DISK)], "none");
  const image = buildImage([layer]);
  const damaged = Buffer.from(layer.bytes).fill(9, 4096, 4100);
  return { ...image, blobs: new Map([...image.blobs, [digestOf(layer.bytes), damaged]]) };
}

async function run(image, env, task?) {
  return await withTemporaryFolder(async (folder) => {
    const [archive, place] = [path.join(folder, "image.tar"), workerPlace(folder)];
    fs.writeFileSync(archive, ociArchive(image));
    const source = { IMPORTER_SOURCE: "registry", IMPORTER_ENDPOINT: `oci-archive:${archive}` };
    const result = await runWorker(place, { env: { ...source, ...env }, task });
    return { ...result, files: fs.readdirSync(place.data) };
  });
}

describe("a failed worker of decant's controller", { concurrency: 2 }, () => {
  for (const [what, image, env, task] of [
    ["a disk that does not fit", imageOf(DISK), { IMPORTER_IMAGE_SIZE: "4096" }],
    ["a checksum mismatch", damagedImage(), {}],
    ["a checksum mismatch when other errors are restarted", damagedImage(), { DECANT_RESTART_ERRORS: "1" }],
    ["an upload that cannot start", imageOf(DISK), {}, ["upload", "--tls-dir", "/nonexistent"]],
  ] as const) {
    it(`asks CDI for a new pod after ${what}, and is terminal for decant`, async () => {
      const { status, message } = await run(image, { ...CDI_1_65, DECANT_CONTROLLER: "1", ...env }, task);
      const { scratchSpaceRequired, deadlinePassed } = JSON.parse(message);
      assert.deepEqual([status, scratchSpaceRequired, deadlinePassed], [0, true, true]);
      assert.equal(endingOf(workerIn(inPlaceTarget(), "Succeeded", exitedWith(message)))?.how, "terminal");
    });
  }
});

describe("a worker of CDI's controller", { concurrency: 2 }, () => {
  it("reports a damaged layer with status 0 only to a CDI that reads checksum mismatches", async () => {
    const [before, after] = [await run(damagedImage(), CDI_1_64), await run(damagedImage(), CDI_1_65)];
    assert.deepEqual([before.status, before.files, after.status], [1, [], 0]);
    assert.match(before.message, /checksum mismatch/);
    assert.deepEqual(Object.keys(JSON.parse(after.message)), ["message"]);
  });

  it("refuses an unknown registry setting by its name, without showing its value", async () => {
    const { status, message, log, files } = await run(imageOf(DISK), { IMPORTER_REGISTRY_LAYER: "rootdisk" });
    assert.deepEqual([status, files], [1, []]);
    assert.match(message, /IMPORTER_REGISTRY_LAYER is not supported/);
    assert.doesNotMatch(log, /rootdisk/);
  });

  it("ignores an empty registry setting, and the variables of a Service named importer-registry", async () => {
    const links = ["SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_HTTP", "PORT", "PORT_80_TCP_ADDR", "CACHE_PORT"];
    const env = Object.fromEntries(links.map((name) => [`IMPORTER_REGISTRY_${name}`, "80"]));
    const { status, files } = await run(imageOf(DISK), { ...env, IMPORTER_REGISTRY_LAYER: "" });
    assert.deepEqual([status, files], [0, ["disk.img"]]);
  });

  for (const [what, image, advice] of [
    ["two disks", imageOf(DISK, DISK), /Build an image with a single disk\. \[/],
    ["a web page", imageOf(`<!DOCTYPE html><html>${"x".repeat(4000)}`), /not a disk image\. \w/],
  ] as const) {
    it(`advises nothing that only decant's controller can set, for ${what}`, async () => {
      const { message, log } = await run(image, CDI_1_65);
      assert.match(message, advice);
      assert.doesNotMatch(message + log, /DECANT_|decant\.dev\/|--member|--format/);
    });
  }
});
