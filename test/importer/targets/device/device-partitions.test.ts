import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { convert, type ConvertOptions } from "../../../../importer/index.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { partitionedDisk } from "../../../support/builders/partitioned-disk.ts";
import { addPartition, withLoopDevice } from "../../../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../../../support/tools.ts";

const SIZE = 12 * MIB;

async function codesOf(disk: Buffer, device: string, options: ConvertOptions = {}): Promise<string[]> {
  const { warnings, notes } = await convert(Readable.from(disk), device, {
    threads: 1,
    format: "raw",
    force: true,
    accept: "RAW_SHORTER_THAN_LAYOUT",
    ...options,
  });
  return [...warnings, ...notes].map(({ code }) => code);
}

describe("partition tables on a block device", { skip: requireLoopDevices() || requireTools("fdisk") }, () => {
  for (const sectorSize of [512, 4096] as const) {
    it(`clears a stale backup GPT and nothing else past the disk (${sectorSize}-byte sectors)`, async () => {
      await withLoopDevice({ size: SIZE, sectorSize, fill: "zeros" }, async (device, backing) => {
        const old = await partitionedDisk("gpt", sectorSize, SIZE);
        assert.deepEqual(await codesOf(old, device), []);
        await codesOf(old.subarray(0, 6 * MIB), device);
        assert.ok(fs.readFileSync(backing).equals(old), "the backup of the same table stays");
        await codesOf(old.subarray(0, sectorSize), device);
        assert.ok(fs.readFileSync(backing).equals(old), "so it does if only the boot sector is written");
        const disk = await partitionedDisk("gpt", sectorSize);
        assert.deepEqual(await codesOf(disk, device), ["OLD_GPT_REMOVED"]);
        assert.ok(fs.readFileSync(backing).equals(Buffer.concat([disk, old.subarray(disk.length, -sectorSize)], SIZE)));
      });
    });

    it(`reports a table that is not for ${sectorSize}-byte sectors, and in strict mode refuses larger ones`, async () => {
      await withLoopDevice({ size: SIZE, sectorSize, fill: "zeros" }, async (device) => {
        for (const scheme of ["mbr", "gpt"] as const) {
          assert.deepEqual(await codesOf(await partitionedDisk(scheme, sectorSize), device), []);
          const other = await partitionedDisk(scheme, sectorSize === 512 ? 4096 : 512);
          assert.deepEqual(await codesOf(other, device), ["SECTOR_SIZE_DIFFERS"]);
          const strict = codesOf(other, device, { strict: true });
          await (sectorSize === 512 ? assert.rejects(strict, /SECTOR_SIZE_DIFFERS/) : strict);
        }
      });
    });
  }

  it("erases an old RAID signature after the disk if blkid sees it, and otherwise warns of it", async () => {
    await withLoopDevice({ size: SIZE, fill: "zeros" }, async (device) => {
      for (const [back, magic] of [
        [8192, "\xfc\x4e\x2b\xa9"],
        [65_536, "\xfc\x4e\x2b\xa9"],
        [1024, "Intel Raid ISM Cfg Sig. "],
        [3087 * 512, "Promise Technology, Inc."],
        [512, "\x37\xfc\x4d\x1e"],
        [11 * 512, "\xf3\x16\x78\x5a"],
        [4096 - 60, "\x83\x74\x02\x6d"],
        [128 << 10, "\x0c\xb1\xba"],
      ] as const) {
        const old = Buffer.alloc(SIZE);
        old.write(magic, SIZE - back, "latin1");
        fs.writeFileSync(device, old);
        const isSeen = spawnSync("blkid", ["-p", device]).status === 0;
        assert.deepEqual(await codesOf(Buffer.alloc(MIB), device), isSeen ? [] : ["OLD_SIGNATURE_KEPT"]);
        assert.ok(fs.readFileSync(device).equals(isSeen ? Buffer.alloc(SIZE) : old));
        assert.deepEqual(await codesOf(old, device), [], "the disk's own signature");
        assert.ok(fs.readFileSync(device).equals(old));
      }
    });
  });

  it("makes the kernel reread the partition table, or warns without kernel calls", async () => {
    await withLoopDevice({ size: SIZE, fill: "zeros" }, async (device) => {
      for (const [kernelCalls, number] of [
        [true, 7],
        [false, 8],
      ] as const) {
        const partition = `/sys/class/block/${path.basename(addPartition(device, number, MIB, MIB))}`;
        const target = openTarget(device, { kernelCalls });
        await target.begin(MIB);
        target.commit();
        assert.deepEqual(
          target.warnings.shown().warnings.map(({ code }) => code),
          kernelCalls ? [] : ["PARTITIONS_NOT_REREAD"],
        );
        if (kernelCalls) assert.equal(fs.existsSync(partition), false);
      }
    });
  });
});
