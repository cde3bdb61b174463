/**
 * The note for a source that is raw only because nothing else matched. blkid says what a volume is.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { convert, inspect } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { buildTar } from "../support/builders/tar.ts";
import { buildFooter } from "../support/builders/vhd.ts";
import { expectDisk, expectRefusal } from "../support/drivers/expect-conversion.ts";
import { requireTools } from "../support/tools.ts";
import { inputBuilder, partitionedDisk } from "./input-builder.ts";

const NOISE = noise(0, 128 << 10);
const make = inputBuilder(NOISE);
const isNoted = ({ notes }) => notes.some(({ code }) => code === "RAW_UNRECOGNISED");

async function assertNoted(image, disk, expected, args = []) {
  const { file, stream } = await expectDisk(image, disk, { args: ["--strict", ...args] });
  assert.deepEqual([isNoted(file.result), isNoted(stream.result)], [expected, expected]);
}

describe("the note RAW_UNRECOGNISED", () => {
  it("is given for ciphertext and for a blank disk in any wrapper, and does not fail --strict", async () => {
    for (const disk of [NOISE, Buffer.alloc(NOISE.length)]) {
      for (const image of [disk, zlib.gzipSync(disk), buildTar([{ name: "disk.raw", content: disk }])]) {
        await assertNoted(image, disk, true);
        const inspection = await inspect(make("true", { out: image }));
        assert.deepEqual([isNoted(inspection), inspection.warnings, inspection.refused], [true, [], null]);
      }
    }
  });

  it(
    "is not given if the user, a header, a footer or a partition table says what the source is",
    { skip: requireTools("qemu-img") },
    async () => {
      const partitioned = partitionedDisk(NOISE.length);
      await assertNoted(NOISE, NOISE, false, ["--format", "raw"]);
      await assertNoted(fs.readFileSync(make("image qcow2 out")), NOISE, false);
      await assertNoted(Buffer.concat([NOISE, buildFooter({ type: 2, currentSize: NOISE.length })]), NOISE, false);
      await assertNoted(partitioned, partitioned, false);
      assert.equal(isNoted(await convert("blank:1Mi", "null:")), false);
    },
  );

  it("does not let a volume's signature overrule a refusal", async () => {
    const archive = Buffer.alloc(NOISE.length);
    archive.write("VMA\0");
    archive.write("_BHRfS_M", 65_600);
    archive.write("e2e1f5e0", 1024, "hex");
    await expectRefusal(archive, "FORMAT_UNSUPPORTED", [/VMA/]);
  });

  const skip = requireTools("blkid", "mke2fs", "mkfs.btrfs", "mkfs.erofs", "mkfs.fat", "mksquashfs");
  for (const [type, line] of [
    ["ext4", "truncate -s 8M out; mke2fs -q -t ext4 out"],
    ["vfat", "mkfs.fat -C out 1440"],
    ["vfat", "mkfs.fat -F 32 -C out 40000"],
    ["btrfs", "truncate -s 16M out; mkfs.btrfs -q --mixed out"],
    ["squashfs", "mksquashfs disk.img out"],
    ["erofs", "mkdir tree; mv disk.img tree; mkfs.erofs out tree"],
  ]) {
    it(`is not given for the volume of: ${line}`, { skip }, async () => {
      const file = make(line);
      assert.equal(execFileSync("blkid", ["-p", "-o", "value", "-s", "TYPE", file]).toString().trim(), type);
      const disk = fs.readFileSync(file);
      await assertNoted(disk, disk, false);
      assert.equal(isNoted(await inspect(file)), false);
    });
  }
});
