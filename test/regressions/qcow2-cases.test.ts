/**
 * qcow2 images on which other importers are reported to have failed.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { GIB, KIB, MIB, TIB } from "../../formats/helpers/bytes.ts";
import { qcow2 } from "../../formats/qcow2/qcow2.ts";
import { baseDisk, randomBytes } from "../support/builders/base-disk.ts";
import { buildQcow2, changedImage, extension, featureNames, guestImage, qemuImg } from "../support/builders/qcow2.ts";
import { imageOf, rawOf } from "../support/builders/qemu-images.ts";
import { convertFile, convertImage } from "../support/drivers/convert-image.ts";
import { assertRefusal, expectDisk, expectRefusal, forceStreaming } from "../support/drivers/expect-conversion.ts";
import { allExtents, openImage } from "../support/drivers/parse.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { writeInline } from "../support/system/inline-writes.ts";
import { bytesReadBy } from "../support/system/io-counters.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { requireHoles } from "../support/system/capabilities.ts";

const skip = requireTools("qemu-img", "qemu-io");
const base = baseDisk();

const FEATURE_NAMES = 0x6803f857;

/** Each cluster of 64 KiB: 40,000 bytes that do not compress, then zeros. */
function straddlingDisk(clusters: number): Buffer {
  const disk = Buffer.alloc(clusters * 64 * KIB);
  const next = randomBytes(11);
  for (let start = 0; start < disk.length; start += 64 * KIB) {
    for (let i = 0; i < 40_000; i++) disk[start + i] = next();
  }
  return disk;
}

/** `image` with one byte of it replaced. */
function withByte(image: Uint8Array, at: number, value: number): Buffer {
  const changed = Buffer.from(image);
  changed[at] = value;
  return changed;
}

describe("decant convert of a qcow2", { skip }, () => {
  it("decodes zstd clusters with either decoder", async () => {
    const image = imageOf(base, "qcow2", ["-c", "-o", "compression_type=zstd"]);
    assert.equal(image[79], 8, "the incompatible bit for the compression type");
    assert.equal(image[104], 1, "zstd");
    for (const decoders of ["auto", "portable"]) {
      await expectDisk(image, base, { env: { DECANT_DECODERS: decoders } });
    }
  });

  it("decodes zlib clusters with either decoder", async () => {
    const image = imageOf(base, "qcow2", ["-c"]);
    for (const decoders of ["auto", "portable"]) {
      await expectDisk(image, base, { env: { DECANT_DECODERS: decoders } });
    }
  });

  it("fails and leaves no disk when a compressed cluster is corrupt", async () => {
    const image = imageOf(base, "qcow2", ["-c"]);
    const [encoded] = allExtents(openImage(qcow2, image), image).filter(
      (extent) => extent.kind === "data" && extent.stored.encoding === "deflate",
    );
    assert.ok(encoded?.kind === "data" && encoded.stored.encoding === "deflate");
    image.fill(0xff, encoded.stored.offset, encoded.stored.offset + 200);
    await expectRefusal(image, "FORMAT_CORRUPT", [/data for disk offset 0x[0-9a-f]+ cannot be decompressed/]);
  });

  it("decodes compressed clusters that straddle host clusters", async () => {
    const disk = straddlingDisk(64);
    const image = imageOf(disk, "qcow2", ["-c"]);
    const straddling = allExtents(openImage(qcow2, image), image).filter(({ kind, ...extent }) => {
      if (kind !== "data" || !("stored" in extent) || extent.stored.encoding !== "deflate") return false;
      const { offset, length } = extent.stored;
      return Math.floor(offset / (64 * KIB)) !== Math.floor((offset + length - 1) / (64 * KIB));
    });
    assert.ok(straddling.length >= 30, `${straddling.length} clusters straddle`);
    await expectDisk(image, disk);
  });

  for (const clusterSize of ["512", "1k", "16k", "256k", "2M"]) {
    it(`decodes compressed clusters of ${clusterSize}`, async () => {
      const disk = straddlingDisk(clusterSize === "512" ? 4 : 64);
      await expectDisk(imageOf(disk, "qcow2", ["-c", "-o", `cluster_size=${clusterSize}`]), disk);
    });
  }

  it(
    "gives an empty image its virtual size, although the file is not a multiple of 512 bytes",
    { skip: requireHoles() },
    async () => {
      const image = changedImage(new Uint8Array(0), (file) => qemuImg("create", "-q", "-f", "qcow2", file, "1G"));
      assert.notEqual(image.length % 512, 0);
      for (const args of [[], forceStreaming(image)]) {
        const converted = await convertImage(image, { args });
        assert.equal(converted.status, 0, converted.message);
        assert.equal(converted.size, GIB);
        assert.equal(converted.allocated, 0);
      }
    },
  );

  it("reads the subclusters of extended L2 entries", async () => {
    const image = guestImage("8M", "extended_l2=on,cluster_size=128k", [
      "write -P 0x41 0 4k",
      "write -P 0x42 20k 4k",
      "write -z 64k 4k",
      "write -P 0x43 1M 8k",
    ]);
    const disk = rawOf(image, "qcow2");
    assert.equal(disk[20 * KIB], 0x42);
    assert.equal(disk[24 * KIB], 0);
    await expectDisk(image, disk);
  });

  it("refuses an unknown incompatible feature by its bit, or by its name if the image has one", async () => {
    const image = withByte(imageOf(base, "qcow2"), 79, 0x20);
    await expectRefusal(image, "FORMAT_UNSUPPORTED", [/incompatible/, /bit 5/]);
    const named = buildQcow2({
      incompatible: 0x20n,
      extensions: extension(FEATURE_NAMES, featureNames([0, 5, "quantum clusters"])),
    });
    await expectRefusal(named, "FORMAT_UNSUPPORTED", [/"quantum clusters" \(bit 5\)/]);
  });

  it("reads a dirty image with a warning, and refuses it with --strict", async () => {
    const image = changedImage(new Uint8Array(0), (file) => {
      qemuImg("create", "-q", "-f", "qcow2", "-o", "lazy_refcounts=on", file, "8M");
      const commands = ["write -P 0x41 1M 64k", "flush", "abort"].flatMap((command) => ["-c", command]);
      spawnSync("qemu-io", ["-f", "qcow2", ...commands, file], { stdio: "ignore" });
    });
    assert.equal(image[79], 1, "the dirty bit");
    const disk = Buffer.alloc(8 * MIB);
    disk.fill(0x41, MIB, MIB + 64 * KIB);
    const { file } = await expectDisk(image, disk);
    assert.deepEqual(
      file.result?.notes.map((note) => note.code),
      ["QCOW2_DIRTY"],
    );
    await expectDisk(image, disk, { args: ["--strict"] });
  });

  it("reads an image that is marked corrupt only if that is accepted, and prints a warning", async () => {
    const image = withByte(imageOf(base, "qcow2"), 79, 0x02);
    await expectRefusal(image, "FORMAT_INVALID", [/marked corrupt/]);
    const { file } = await expectDisk(image, base, { args: ["--accept=QCOW2_CORRUPT"] });
    assert.deepEqual(
      file.result?.warnings.map((warning) => warning.code),
      ["QCOW2_CORRUPT"],
    );
    await withTemporaryFolder(async (folder) => {
      fs.writeFileSync(path.join(folder, "image"), image);
      const run = await runDecant(["convert", "--accept=QCOW2_CORRUPT", path.join(folder, "image"), "null:"]);
      assert.equal(run.status, 0);
      assert.match(run.stderr, /warning: the image is marked corrupt/);
    });
  });

  it("refuses an external data file", async () => {
    await withTemporaryFolder(async (folder) => {
      const secret = path.join(folder, "secret.txt");
      const image = path.join(folder, "evil.qcow2");
      qemuImg("create", "-q", "-f", "qcow2", "-o", `data_file=${secret},data_file_raw=on`, image, "4096");
      fs.writeFileSync(secret, "a secret of this machine".padEnd(4096, "!"));
      await expectRefusal(fs.readFileSync(image), "FORMAT_UNSUPPORTED", [/external data file/, /bit 2/]);
      const run = await runDecant(["convert", image, path.join(folder, "disk.raw")]);
      assert.equal(run.status, 3);
      assert.match(run.stderr, /external data file/);
      assert.equal(fs.existsSync(path.join(folder, "disk.raw")), false);
    });
  });

  it("refuses a backing file and names it", async () => {
    await withTemporaryFolder(async (folder) => {
      const secret = path.join(folder, "host-secret");
      fs.writeFileSync(secret, Buffer.alloc(MIB, "secret"));
      const image = path.join(folder, "overlay.qcow2");
      qemuImg("create", "-q", "-f", "qcow2", "-b", secret, "-F", "raw", image, "1M");
      await expectRefusal(fs.readFileSync(image), "FORMAT_UNSUPPORTED", [/backing file/, /host-secret/]);
      assertRefusal(await convertFile(image, folder), "FORMAT_UNSUPPORTED", [/backing file/], "in its folder");
    });
  });

  it("refuses an overlay and suggests --follow", async () => {
    await withTemporaryFolder(async (folder) => {
      const lower = path.join(folder, "base.qcow2");
      const upper = path.join(folder, "overlay.qcow2");
      fs.writeFileSync(lower, imageOf(base, "qcow2"));
      qemuImg("create", "-q", "-f", "qcow2", "-b", "base.qcow2", "-F", "qcow2", upper);
      const writes = Array.from({ length: 16 }, (_, i) => ["-c", `write -P ${i + 1} ${i * 128}k 64k`]).flat();
      spawnSync("qemu-io", ["-f", "qcow2", ...writes, upper], { stdio: "ignore", cwd: folder });
      await expectRefusal(fs.readFileSync(upper), "FORMAT_UNSUPPORTED", [
        /backing file "base.qcow2"/,
        /decant convert --follow/,
      ]);
    });
  });

  it("refuses encryption and mentions the key", async () => {
    const image = sampleBytes("qcow2/encrypted.qcow2");
    await expectRefusal(image, "FORMAT_UNSUPPORTED", [/encrypted \(AES\)/, /key/]);
  });

  it("refuses impossible header sizes without allocating memory for them", async () => {
    const image = imageOf(base, "qcow2");
    const fields: readonly (readonly [string, number])[] = [
      ["cluster_bits", 20],
      ["l1_size", 36],
      ["refcount_table_clusters", 56],
    ];
    for (const [field, at] of fields) {
      for (const value of [99, 0x7fff_ffff, 0xffff_ffff]) {
        if (value === 99 && field !== "cluster_bits") continue;
        const damaged = Buffer.from(image);
        damaged.writeUInt32BE(value, at);
        const before = process.memoryUsage();
        await expectRefusal(damaged, "FORMAT_OUT_OF_BOUNDS", [new RegExp(field), new RegExp(String(value))]);
        const after = process.memoryUsage();
        assert.ok(after.arrayBuffers - before.arrayBuffers < 64 * MIB, `${field}: ${after.arrayBuffers}`);
      }
    }
  });

  it("reads version 2", async () => {
    const image = imageOf(base, "qcow2", ["-o", "compat=0.10"]);
    assert.equal(image.readUInt32BE(4), 2);
    await expectDisk(image, base);
  });

  it("keeps preallocated metadata sparse, unless --preallocate is given", { skip: requireHoles() }, async () => {
    const image = changedImage(new Uint8Array(0), (file) => {
      qemuImg("create", "-q", "-f", "qcow2", "-o", "preallocation=metadata", file, "64M");
    });
    for (const args of [[], forceStreaming(image)]) {
      const converted = await convertImage(image, { args });
      assert.equal(converted.status, 0, converted.message);
      assert.equal(converted.size, 64 * MIB);
      assert.ok((converted.allocated ?? Infinity) <= 4096, `${converted.allocated} bytes are allocated`);
    }
    for (const mode of ["falloc", "full"]) {
      const converted = await convertImage(image, { args: ["--preallocate", mode] });
      assert.equal(converted.status, 0, converted.message);
      assert.ok((converted.allocated ?? 0) >= 64 * MIB, `${mode}: ${converted.allocated} bytes are allocated`);
    }
  });
});

describe("a qcow2 that is larger than its device", { skip: skip || requireLoopDevices() }, () => {
  it("is refused after its header is read, and the device is not written", async (context) => {
    // The count covers the whole process, so it would include the scripts that a target's thread loads.
    writeInline(context);
    const image = changedImage(new Uint8Array(0), (file) => qemuImg("create", "-q", "-f", "qcow2", file, "16T"));
    await withTemporaryFolder(async (folder) => {
      const source = path.join(folder, "image.qcow2");
      fs.writeFileSync(source, image);
      // Trailing bytes, which must not be read.
      fs.truncateSync(source, GIB);
      await withLoopDevice({ size: GIB, fill: "zeros" }, async (device, backing) => {
        const before = fs.statSync(backing).blocks;
        // Without --force, the device's end is searched for signatures too.
        const file = await bytesReadBy(() => convertFile(source, folder, { target: device, args: ["--force"] }));
        assertRefusal(file.result, "TARGET_TOO_SMALL", [new RegExp(String(16 * TIB)), new RegExp(String(GIB))]);
        // The count includes the first MiB of the device, which is read twice, and the L1 table.
        assert.ok(file.bytes - 2 * MIB < 768 * KIB, `the file: ${file.bytes} bytes were read`);
        const args = ["--force", "--checksum", `md5:${"0".repeat(32)}`];
        const stream = await bytesReadBy(() => convertFile(source, folder, { target: device, args }));
        assertRefusal(stream.result, "TARGET_TOO_SMALL", [new RegExp(String(16 * TIB))], "stream");
        assert.ok(stream.bytes < 4 * MIB, `the stream: ${stream.bytes} bytes were read`);
        assert.equal(fs.statSync(backing).blocks, before, "the device was not written");
      });
    });
  });
});
