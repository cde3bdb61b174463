/**
 * VHDs as Xen leaves them on LVM, and VMDKs as Xen Orchestra exports them.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { deflateSync } from "node:zlib";
import { MIB } from "../../formats/helpers/bytes.ts";
import { convert, map } from "../../importer/index.ts";
import { noise } from "../support/builders/noise.ts";
import { buildDynamicVhd, sealed, TABLE_AT } from "../support/builders/vhd.ts";
import { buildDescriptor, buildHeader, entries } from "../support/builders/vmdk.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

/** From a file, a stream and a server, without a spill file. */
function expectDisk(bytes: Buffer, disk: Buffer, maxRequests = 3): Promise<void> {
  return withTemporaryFolder((folder) =>
    withServer({ bytes, etag: '"1"' }, async ({ origin, requests }) => {
      const [file, target] = [path.join(folder, "image"), path.join(folder, "raw")];
      fs.writeFileSync(file, bytes);
      for (const source of [file, fs.createReadStream(file), origin]) {
        assert.equal((await convert(source, target, { force: true })).spilledBytes, 0);
        assert.ok(fs.readFileSync(target).equals(disk));
      }
      assert.ok(requests.length <= maxRequests, `${requests.length} requests`);
      assert.deepEqual((await map(origin)).rows, (await map(file)).rows);
    }),
  );
}

describe("unwritten sectors of a dynamic VHD", () => {
  const block = noise(1, 2 * MIB);
  const vhd = (table: number[], bitmap: number, creator = "tap\0") =>
    buildDynamicVhd({
      currentSize: table.length * 2 * MIB,
      blockSize: 2 * MIB,
      table,
      blocks: table.map(() => block),
      bitmap,
      creator,
    });
  const withSectorOfEight = (kept: number) => block.map((byte, at) => ((at >> 9) % 8 === kept ? byte : 0));

  it("are zeros, and cost no request or spill file", async () => {
    const table = Array.from({ length: 24 }, (_, index) => index ^ 1);
    await expectDisk(vhd(table, 0x40), Buffer.alloc(48 * MIB, withSectorOfEight(1)), 12);
  });

  it("follow each part of the bitmap, at any block size", async () => {
    for (const blockSize of [MIB / 4, 2 * MIB, 4 * MIB]) {
      const disk = noise(2, 8 * MIB);
      const table = Array.from({ length: disk.length / blockSize }, (_, index) => index);
      const blocks = table.map((index) => disk.subarray(index * blockSize, (index + 1) * blockSize));
      const image = buildDynamicVhd({ currentSize: disk.length, blockSize, table, blocks });
      image[image.readUInt32BE(TABLE_AT) * 512 + blockSize / 4096 - 1] = 0xfe;
      await expectDisk(image, disk.fill(0, blockSize - 512, blockSize), 12);
    }
  });

  it("are counted from the lowest bit by blktap 0.1", async () => {
    const image = vhd([0, 1], 0x40);
    image.writeUInt32BE(1, 32);
    sealed(image.subarray(0, 512), 64);
    await expectDisk(image, Buffer.alloc(4 * MIB, withSectorOfEight(6)), 12);
  });

  it("do not hide that two entries share a block", () =>
    withTemporaryFolder(async (folder) => {
      fs.writeFileSync(`${folder}/image`, vhd([0, 0], 0x40));
      await assert.rejects(convert(`${folder}/image`, "null:"), /same host offset/);
    }));
});

describe("a VMDK whose markers state no length", () => {
  const padded = (bytes: Buffer) => Buffer.concat([bytes], Math.ceil(bytes.length / 512) * 512);
  const marker = (type: number) => padded(entries(0, 0, 0, type));

  for (const overhead of [3, 12]) {
    it(`is read with an overhead of ${overhead} sectors`, async () => {
      const [disk, tables] = [Buffer.alloc(33 * MIB), Buffer.alloc(4096)];
      const fields = { version: 3, flags: 0x30003, capacity: disk.length / 512, compression: 1, overhead };
      let file = Buffer.concat(
        [
          buildHeader({ ...fields, directory: "at end" }),
          Buffer.from(buildDescriptor(fields.capacity, "streamOptimized")),
        ],
        1536,
      );
      const append = (...parts: Buffer[]) => (file = Buffer.concat([file, ...parts])).length / 512;
      for (const grain of [0, 1, 520]) {
        disk.set(noise(grain, 65_536), grain * 65_536);
        tables.writeUInt32LE(file.length / 512, grain * 4);
        const packed = deflateSync(noise(grain, 65_536), { level: 9 });
        append(padded(Buffer.concat([entries(grain * 128, 0, packed.length), packed])));
      }
      let directory = append(Buffer.alloc(100 * 1024));
      for (let copy = 0; copy < 2; copy++) {
        const first = append(marker(1));
        directory = append(tables, marker(2));
        append(padded(entries(first, first + 4)));
      }
      append(marker(3), buildHeader({ ...fields, directory }), marker(0));
      await expectDisk(file, disk);
    });
  }
});
