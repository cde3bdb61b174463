/**
 * Volumes of a VM that KubeVirt has exported as an OCI artifact.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import {
  buildArtifact,
  buildImage,
  buildLayer,
  buildVmArtifact,
  file,
  ociArchive,
} from "../support/builders/container-image.ts";
import { noise } from "../support/builders/noise.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const [NAME, SIZE] = ["io.kubevirt.disk.name", "io.kubevirt.disk.size"];
const startingWith = (bytes) => Buffer.concat([bytes], MIB);
const VOLUMES = {
  root: Buffer.from(noise(0, 2 * MIB)),
  qcow2: startingWith(sampleBytes("qcow2/two-partitions.qcow2")),
  gzip: startingWith(gzipSync("a guest's own")),
};

async function importLayer(selector, image = buildVmArtifact(VOLUMES), more = {}) {
  return await withTemporaryFolder(async (folder) => {
    const [archive, place] = [path.join(folder, "vm.tar"), workerPlace(folder)];
    fs.writeFileSync(archive, ociArchive(image));
    const env = {
      DECANT_CONTROLLER: "1",
      IMPORTER_SOURCE: "registry",
      IMPORTER_ENDPOINT: `oci-archive:${archive}`,
      IMPORTER_IMAGE_SIZE: "",
      DECANT_LAYER: JSON.stringify(selector) ?? "",
      ...more,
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
    assert.equal(disk?.length, undefined);
    assert.match(log, /chose the volume .*root.*, and ignored .*seed.*IMAGE_DISK_IGNORED/);
  });
});

describe("CDI's layer selector", { concurrency: 2 }, () => {
  const underCdi = (text: string, image?, more = {}) =>
    importLayer(undefined, image, {
      DECANT_CONTROLLER: "",
      IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS: text,
      ...more,
    });
  const artifactOf = (bytes, mediaType: string, annotations: object = { a: "b" }) =>
    buildArtifact([{ bytes, diffId: "", mediaType, annotations }], {
      artifactType: "application/vnd.kubevirt.virtualmachine.v1",
    });
  const many = Object.fromEntries(Array.from({ length: 17 }, (_, at) => [`key${at}`, "value"]));
  const container = buildImage([buildLayer([file("disk/a.img", VOLUMES.root)])]);
  const RAW = "application/vnd.kubevirt.disk.raw";

  for (const [what, selector, image, expected] of [
    ["selects a volume", { [NAME]: "gzip" }, undefined, VOLUMES.gzip],
    ["is ignored if it is empty", {}, container, VOLUMES.root],
    ["may have more pairs than a DataVolume", many, artifactOf(VOLUMES.root, RAW, many), VOLUMES.root],
    ["takes an uncompressed volume as it is", { a: "b" }, artifactOf(VOLUMES.qcow2, RAW), VOLUMES.qcow2],
    [
      "converts a layer of another media type",
      { a: "b" },
      artifactOf(sampleBytes("qcow2/zlib.qcow2"), "application/x-qcow2"),
      sampleBytes("raw/patterned.raw"),
    ],
  ] as const) {
    it(what, async () => {
      const { disk, log } = await underCdi(JSON.stringify(selector), image);
      assert.ok(disk?.equals(expected), log);
    });
  }

  it("does not take a tar for a raw disk", async () => {
    const tar = Buffer.from(buildTar([file("notes.txt", "some text"), file("more.txt", "more text")]));
    const { status, disk } = await underCdi('{"a":"b"}', artifactOf(tar, "application/octet-stream"));
    assert.deepEqual([status, disk?.length], [1, undefined]);
  });

  it("must agree with DECANT_LAYER", async () => {
    const other = { DECANT_LAYER: JSON.stringify({ [NAME]: "root" }) };
    const { disk, message } = await underCdi(JSON.stringify({ [NAME]: "gzip" }), undefined, other);
    assert.equal(disk?.length, undefined);
    assert.match(message, /have different values/);
  });
});
