/**
 * Volumes of a VM that KubeVirt has exported as an OCI artifact.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { buildImage, buildLayer, buildVmArtifact, file, ociArchive } from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const [NAME, SIZE] = ["io.kubevirt.disk.name", "io.kubevirt.disk.size"];
const startingWith = (bytes) => Buffer.concat([bytes], MIB);
const VOLUMES = {
  root: Buffer.from(noise(0, 2 * MIB)),
  qcow2: startingWith(sampleBytes("qcow2/two-partitions.qcow2")),
  gzip: startingWith(gzipSync("a guest's own")),
};

async function importLayer(selector, image = buildVmArtifact(VOLUMES)) {
  return await withTemporaryFolder(async (folder) => {
    const [archive, place] = [path.join(folder, "vm.tar"), workerPlace(folder)];
    fs.writeFileSync(archive, ociArchive(image));
    const env = {
      DECANT_CONTROLLER: "1",
      IMPORTER_SOURCE: "registry",
      IMPORTER_ENDPOINT: `oci-archive:${archive}`,
      IMPORTER_IMAGE_SIZE: "",
      DECANT_LAYER: JSON.stringify(selector) ?? "",
    };
    const result = await runWorker(place, { env });
    const disk = path.join(place.data, "disk.img");
    return { ...result, disk: fs.existsSync(disk) ? fs.readFileSync(disk) : undefined };
  });
}

describe("a VM's artifact", { concurrency: 2 }, () => {
  for (const [name, bytes] of Object.entries(VOLUMES)) {
    it(`gives the volume ${name} byte for byte`, async () => {
      const { disk, log } = await importLayer({ [NAME]: name, [SIZE]: String(bytes.length) });
      assert.ok(disk?.equals(bytes), log);
      assert.doesNotMatch(log, /chose the volume/);
    });
  }

  const container = buildImage([{ ...buildLayer([file("disk/a.img", VOLUMES.root)]), annotations: { a: "b" } }]);
  for (const [what, selector, expected, image] of [
    ["pairs that no one layer has", { [NAME]: "root", [SIZE]: String(MIB) }, /no layer has/],
    ["a value under another key", { other: "root" }, /no layer has/],
    ["a selector that two layers match", { [SIZE]: String(MIB) }, /2 layers have/],
    ["an empty selector", {}, /must be a JSON object/],
    ["a layer that is no volume", { a: "b" }, /has the media type/, container],
  ] as const) {
    it(`refuses ${what}`, async () => {
      const { disk, message } = await importLayer(selector, image);
      assert.match(message, expected);
      assert.deepEqual([disk, JSON.parse(message).terminal], [undefined, true]);
    });
  }

  it("is refused without a selector, although only one volume is a likely disk", async () => {
    const { root } = VOLUMES;
    // The volume descriptor of a cloud-init ISO: signature, label, size and block size.
    const seed = Buffer.alloc(2 * MIB);
    seed.write("\u0001CD001\u0001", 32_768);
    seed.write("cidata".padEnd(32), 32_808);
    seed.write("0004000000000400", 32_848, "hex");
    seed.write("00080800", 32_896, "hex");
    const { disk, log } = await importLayer(undefined, buildVmArtifact({ root, seed }));
    assert.equal(disk, undefined);
    assert.match(log, /chose the volume .*root.*, and ignored .*seed.*IMAGE_DISK_IGNORED/);
  });
});
