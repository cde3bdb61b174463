/**
 * Node pull under CDI 1.67, whose pod has the container image as a volume.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { buildDescriptor } from "../support/builders/vmdk.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

const DISK = sampleBytes("raw/patterned.raw");
const QCOW2 = sampleBytes("qcow2/zlib.qcow2");
const LABEL = "INSTANCETYPE_KUBEVIRT_IO_DEFAULT_PREFERENCE=fedora\n";

/** A file's bytes, or a link's target. The pod's folder also has `secret/key`, which would pass for a disk. */
type Tree = Readonly<Record<string, Buffer | string>>;

async function importTree(treeIn: (pod: string) => Tree, env = {}, prepare = (_pod: string): unknown => undefined) {
  return await withTemporaryFolder(async (pod) => {
    const tree = { "../secret/key": DISK, "../env": Buffer.from(`PATH=/bin\n${LABEL}`), ...treeIn(pod) };
    for (const [name, content] of Object.entries(tree)) {
      const file = path.join(pod, "image", name);
      for (const folder of [path.join(pod, "image"), path.dirname(file)]) fs.mkdirSync(folder, { recursive: true });
      if (typeof content === "string") fs.symlinkSync(content, file);
      else fs.writeFileSync(Buffer.from(file, "latin1"), content);
    }
    prepare(pod);
    const place = workerPlace(pod);
    const result = await runWorker(place, {
      env: {
        IMPORTER_SOURCE: "registry",
        IMPORTER_PULL_METHOD: "node",
        // Nothing listens there.
        IMPORTER_ENDPOINT: "docker://127.0.0.1:9/private/fedora:1",
        IMPORTER_IMAGE_ROOT_DIR: path.join(pod, "image"),
        IMPORTER_ENV_FILE: path.join(pod, "env"),
        ...env,
      },
    });
    const disk = path.join(place.data, "disk.img");
    return { ...result, disk: fs.existsSync(disk) ? fs.readFileSync(disk) : undefined };
  });
}

/** A qcow2 whose backing file has this name. */
function childOf(parent: string): Buffer {
  const image = Buffer.from(sampleBytes("qcow2/backing-file.qcow2"));
  image.writeUInt32BE(image.write(parent, Number(image.readBigUInt64BE(8))), 16);
  return image;
}

const flat = (extent: string): Buffer =>
  Buffer.from(buildDescriptor(DISK.length / 512, "monolithicFlat", [`RW ${DISK.length / 512} FLAT "${extent}" 0`]));

describe("a mounted container image", { concurrency: 2 }, () => {
  for (const [what, tree] of [
    ["a qcow2 of any name", { "disk/50% of caf\xe9?.img": QCOW2 }],
    ["a compressed disk beside a directory", { "disk/a.gz": gzipSync(DISK), "disk/notes/a": QCOW2 }],
    ["an absolute link within the image", { "disk/a": "/images/b", "images/b": QCOW2 }],
    ["a linked directory", { disk: "../../images", "images/b": QCOW2 }],
  ] as const) {
    it(`gives the disk and the labels for ${what}`, async () => {
      const { disk, message, log } = await importTree(() => tree);
      assert.ok(disk?.equals(DISK), log);
      assert.deepEqual(JSON.parse(message).labels, { "instancetype.kubevirt.io/default-preference": "fedora" });
    });
  }

  const NO_FILE = /is not a regular file of the container image/;
  for (const [what, treeIn, expected] of [
    ["an absolute link out of it", (pod) => ({ "disk/a": `${pod}/secret/key` }), NO_FILE],
    ["a relative link out of it", () => ({ "disk/a": "../../secret/key" }), NO_FILE],
    ["a link through a linked directory", (pod) => ({ "disk/a": "/b/key", b: `${pod}/secret` }), NO_FILE],
    ["a directory that links out of it", (pod) => ({ disk: `${pod}/secret` }), /but has none/],
    ["a loop of links", () => ({ "disk/a": "a" }), NO_FILE],
    ["a parent outside it", (pod) => ({ "disk/a": childOf(`${pod}/secret/key`) }), /backing file/],
    ["an extent outside it", () => ({ "disk/a.vmdk": flat("../../secret/key") }), /descriptor|extent/],
    ["two files", () => ({ "disk/a": QCOW2, "disk/b": QCOW2 }), /exactly one file in \/disk/],
    ["no disk", () => ({ a: QCOW2 }), /but has none/],
    ["a bootc image", () => ({ "disk/a": QCOW2, "sysroot/a": QCOW2 }), /bootc image detected/],
  ] as const) {
    it(`is refused for ${what}`, async () => {
      const { status, disk, message } = await importTree(treeIn);
      assert.deepEqual([status, disk?.length], [1, undefined]);
      assert.match(message, expected);
    });
  }

  it("is refused for a pipe, without waiting for it", async () => {
    const makePipe = (pod: string) => execFileSync("mkfifo", [`${pod}/image/disk/a`]);
    assert.match((await importTree(() => ({ "disk/sub/a": QCOW2 }), {}, makePipe)).message, NO_FILE);
  });

  it("is refused with a layer selector, which it would ignore", async () => {
    const env = { IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS: '{"a":"b"}' };
    const { disk, message } = await importTree(() => ({ "disk/a": QCOW2 }), env);
    assert.equal(disk?.length, undefined);
    assert.match(message, /excludes the pull method node/);
  });

  it("is imported without labels if their file is a link", async () => {
    const tree = { "disk/a": QCOW2, "../env": "secret/env", "../secret/env": Buffer.from(LABEL) };
    const { disk, message, log } = await importTree(() => tree);
    assert.ok(disk?.equals(DISK), log);
    assert.equal(JSON.parse(message).labels, undefined);
    assert.match(log, /cannot read the image's labels/);
  });
});
