/**
 * Compressed images and archives on which other importers are reported to have failed.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { compressWith } from "../support/builders/compress.ts";
import { dictionaryByte, withDictionary } from "../support/builders/patch-xz.ts";
import { imageOf, inTemporaryFolder } from "../support/builders/qemu-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { rawZstdFrame, skippableFrame } from "../support/builders/zstd.ts";
import { expectDisk, expectRefusal } from "../support/drivers/expect-conversion.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const skip = requireTools("qemu-img", "xz", "zstd", "pzstd", "gzip", "tar");
const base = baseDisk();
const half = base.length / 2;

for (const decoders of ["auto", "portable"]) {
  const env = { DECANT_DECODERS: decoders };

  describe(`compressed images, with ${decoders} decoders`, { skip }, () => {
    it("a qcow2 in one xz block converts without spilling", async () => {
      const image = compressWith("xz", "-T1")(imageOf(base, "qcow2"));
      const { file, stream } = await expectDisk(image, base, { env });
      for (const { result } of [file, stream]) {
        assert.deepEqual(result?.wrappers, ["xz"]);
        assert.equal(result.format, "qcow2");
        assert.equal(result.spilled, false);
        assert.equal(result.bytesRead, image.length);
      }
    });

    it("concatenated xz streams with padding convert", async () => {
      const xz = compressWith("xz");
      const streams = [xz(base.subarray(0, half)), Buffer.alloc(8), xz(base.subarray(half))];
      await expectDisk(Buffer.concat(streams), base, { env });
      await expectDisk(Buffer.concat([...streams, Buffer.alloc(4)]), base, { env });
    });

    it("an xz dictionary of 512 MiB is refused before it is allocated", async () => {
      const image = withDictionary(compressWith("xz", "-6")(base), dictionaryByte(29));
      const before = process.memoryUsage();
      await expectRefusal(image, "FORMAT_OUT_OF_BOUNDS", [/needs 53\d{7} bytes/, /exceeds the limit of \d+/], { env });
      assert.ok(process.memoryUsage().rss - before.rss < 100 * MIB);
    });

    it("zstd and xz convert when their first block has only 100 bytes", async () => {
      const disk = base.subarray(0, MIB);
      await expectDisk(rawZstdFrame(disk, { firstBlock: 100 }), disk, { env });
      await expectDisk(
        compressWith("xz", "--block-size=100", "-0")(disk.subarray(0, 64 * 1024)),
        disk.subarray(0, 64 * 1024),
        {
          env,
        },
      );
    });

    it("zstd frames convert with a skippable frame between them", async () => {
      const zstd = compressWith("zstd", "-q");
      const frames = [zstd(base.subarray(0, half)), skippableFrame(Buffer.from("skipskip")), zstd(base.subarray(half))];
      await expectDisk(Buffer.concat(frames), base, { env });
    });

    it("zstd is detected when it starts with a skippable frame, as pzstd writes it", async () => {
      const disk = base.subarray(0, MIB);
      const frames = [skippableFrame(Buffer.from("skipskip")), rawZstdFrame(disk, { firstBlock: 100 })];
      const { file } = await expectDisk(Buffer.concat(frames), disk, { env });
      assert.deepEqual(file.result?.wrappers, ["zstd"]);
      await expectDisk(compressWith("pzstd", "-q", "-p", "4")(base), base, { env });
    });

    it("truncated zstd, gzip and xz fail with FORMAT_CORRUPT", async () => {
      for (const tool of [["zstd", "-q"], ["gzip"], ["xz"]]) {
        const image = compressWith(...tool)(base);
        for (const missing of [1, 50, 4000]) {
          await expectRefusal(image.subarray(0, image.length - missing), "FORMAT_CORRUPT", [/is truncated/], { env });
        }
      }
    });

    it("a 4-byte disk, gzipped or not, is padded to one sector if that is accepted", async () => {
      const disk = Buffer.alloc(512);
      disk.write("tiny");
      const args = ["--accept=SOURCE_ENDS_IN_SECTOR"];
      await expectDisk(compressWith("gzip")(Buffer.from("tiny")), disk, { env, args });
      await expectDisk(Buffer.from("tiny"), disk, { env, args });
    });

    it("disk.raw.tar.gz is unwrapped from both gzip and tar", async () => {
      const { file } = await expectDisk(tarGz(["disk.raw"]), base, { name: "disk.raw.tar.gz", env });
      assert.deepEqual(file.result?.wrappers, ["gzip", "tar"]);
    });

    it("a tar.gz with several disks is refused with their names, unless --member selects one", async () => {
      const image = tarGz(["one.qcow2", "two.qcow2"]);
      await expectRefusal(image, "FORMAT_UNSUPPORTED", [/one\.qcow2/, /two\.qcow2/, /--member/], { env });
      await expectDisk(image, base, { args: ["--member", "two.qcow2"], env });
    });
  });
}

describe("format detection", { skip }, () => {
  it("uses the content and ignores a misleading file extension", async () => {
    const { file } = await expectDisk(imageOf(base, "qcow2"), base, { name: "disk.img" });
    assert.equal(file.result?.format, "qcow2");
    const zipped = await expectDisk(compressWith("gzip")(base), base, { name: "disk.raw" });
    assert.deepEqual(zipped.file.result?.wrappers, ["gzip"]);
    for (const name of ["disk.gz", "disk.xz", "disk.zst", "disk.tar", "disk.ova", "disk.qcow2", "disk.vmdk"]) {
      const plain = await expectDisk(base, base, { name });
      assert.equal(plain.file.result?.format, "raw");
      assert.deepEqual(plain.file.result?.wrappers, []);
    }
  });

  it("works on a pipe for gzip, tar.gz and gzip inside tar", async () => {
    await withTemporaryFolder(async (folder) => {
      const target = path.join(folder, "disk.raw");
      for (const [input, length] of [
        [compressWith("gzip")(Buffer.alloc(512, "\0tiny")), 512],
        [tarGz(["disk.raw"]), base.length],
        [buildTar([{ name: "a/disk.raw", content: zlib.gzipSync(base) }]), base.length],
      ] as const) {
        const run = await runDecant(["convert", "--force", "-", target], { input });
        assert.equal(run.status, 0, run.stderr);
        assert.equal(fs.statSync(target).size, length);
      }
      assert.ok(fs.readFileSync(target).equals(base));
    });
  });
});

/** Files of the base disk, in the format that their names say, as GNU tar and gzip pack them. */
function tarGz(names: readonly string[]): Buffer {
  return inTemporaryFolder((folder) => {
    for (const name of names) {
      fs.writeFileSync(path.join(folder, name), name.endsWith(".qcow2") ? imageOf(base, "qcow2") : base);
    }
    return execFileSync("tar", ["-czf", "-", ...names], { cwd: folder, maxBuffer: 64 * MIB });
  });
}
