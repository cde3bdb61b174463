import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crc32 } from "node:zlib";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { HEAD_LENGTH } from "../../../formats/disk-format.ts";
import { likelySectorSize, readGptHeader, readPartitionTable } from "../../../formats/partitions/partition-table.ts";
import { partitionedDisk } from "../../support/builders/partitioned-disk.ts";
import { requireTools } from "../../support/tools.ts";

describe("readPartitionTable", { skip: requireTools("fdisk") }, () => {
  for (const sectorSize of [512, 4096]) {
    const partitions = (type) => [
      { type, isActive: false, startInSectors: MIB / sectorSize, sizeInSectors: (4 * MIB) / sectorSize },
    ];

    it(`reads fdisk's GPT and its backup header with ${sectorSize}-byte sectors`, async () => {
      const disk = await partitionedDisk("gpt", sectorSize);
      const { gpt, ...table } = readPartitionTable(disk.subarray(0, HEAD_LENGTH)) ?? assert.fail();
      assert.deepEqual(table, {
        scheme: "gpt",
        sectorSize,
        partitions: partitions("0FC63DAF-8483-4772-8E79-3D69D8477DE4"),
        end: 5 * MIB,
      });
      assert.equal(gpt?.otherSector, disk.length / sectorSize - 1);
      assert.equal(readGptHeader(disk.subarray(-sectorSize))?.ownSector, gpt?.otherSector);
    });

    it(`reads fdisk's MBR and infers its ${sectorSize}-byte sectors`, async () => {
      const disk = await partitionedDisk("mbr", sectorSize);
      const table = readPartitionTable(disk) ?? assert.fail();
      assert.deepEqual([table.scheme, table.partitions], ["mbr", partitions(0x83)]);
      assert.equal(likelySectorSize(table, disk.length), sectorSize);
    });
  }

  it("prefers a non-protective MBR to a stale GPT", async () => {
    const disk = await partitionedDisk("gpt", 512);
    (await partitionedDisk("mbr", 512)).copy(disk, 0, 0, 512);
    assert.equal(readPartitionTable(disk)?.scheme, "mbr");
  });

  it("finds no table in zeros, a boot sector with text, a damaged GPT header or a short head", async () => {
    const bootSector = Buffer.alloc(512, "Disk error ");
    bootSector.writeUInt16BE(0x55aa, 510);
    const gpt = await partitionedDisk("gpt", 512);
    const damaged = Buffer.from(gpt.subarray(0, HEAD_LENGTH)).fill(7, 552, 553);
    for (const head of [Buffer.alloc(HEAD_LENGTH), bootSector, damaged, gpt.subarray(0, 600), Buffer.alloc(0)]) {
      assert.equal(readPartitionTable(head), undefined);
    }
  });

  it("lists no partitions if the entries are damaged or their count exceeds the head", async () => {
    const disk = await partitionedDisk("gpt", 512);
    assert.deepEqual(readPartitionTable(Buffer.from(disk).fill(7, 1064, 1065))?.partitions, []);
    disk.writeUInt32LE(0xffff_ffff, 512 + 80);
    disk.writeUInt32LE(0, 512 + 16);
    disk.writeUInt32LE(crc32(disk.subarray(512, 512 + 92)), 512 + 16);
    assert.deepEqual(readPartitionTable(disk)?.partitions, []);
  });
});
