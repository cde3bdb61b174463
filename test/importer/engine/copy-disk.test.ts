import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import type { DiskImage, Extent, Need, Parsing } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { copyDisk } from "../../../importer/engine/copy-disk.ts";
import { diskOutlet } from "../../../importer/engine/disk-outlet.ts";
import { JobPool } from "../../../importer/engine/threads/job-pool.ts";
import { MAX_BATCH } from "../../../importer/engine/jobs/planner.ts";
import { openLocalAccess } from "../../../importer/io/random-access.ts";
import { SectorWriter } from "../../../importer/targets/writer/sector-writer.ts";
import { openUnnamed } from "../../../importer/targets/temporary-file.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { openJobPool, withJobFiles } from "../../support/drivers/job-files.ts";
import { recordingTarget } from "../../support/fakes/recording-target.ts";
import { memoryFolder } from "../../support/system/temporary-folder.ts";
import { requireHoles } from "../../support/system/capabilities.ts";
import { writeInline } from "../../support/system/inline-writes.ts";

const KIB = 1024;

/** An image whose extents come from `answer(offset)`, after a read of its first bytes. */
function fakeImage(virtualSize: number, answer: (offset: number) => readonly Extent[]): DiskImage {
  return {
    format: "qcow2",
    virtualSize,
    features: [],
    warnings: [],
    *extents(offset): Parsing<readonly Extent[]> {
      yield { offset: 0, length: 4 };
      return answer(offset);
    },
    scan(): Generator<Need | readonly Extent[], { virtualSize: number }, Uint8Array | undefined> {
      throw new Error("not a stream");
    },
  };
}

function plainExtent(offset: number, length: number, hostOffset: number): Extent {
  return { kind: "data", offset, length, stored: { encoding: "plain", offset: hostOffset, length } };
}

/** Copies `image` over a target filled with 0xee, and returns the result. */
function copy(image: DiskImage, bytes: Uint8Array, threads: number): Promise<Buffer> {
  const size = image.virtualSize ?? 0;
  return withJobFiles(bytes, { startsZeroed: false, target: Buffer.alloc(size, 0xee) }, async (places) => {
    const { file, spec, target } = places;
    const pool = openJobPool(spec, threads);
    pool.expectDecoding();
    try {
      const zeroing = recordingTarget({ size });
      const { zeros } = zeroing;
      const outlet = diskOutlet(zeroing, pool);
      await copyDisk(image, file, outlet);
      await zeros.finish();
      // Combine the target's zeroed ranges with what the threads wrote.
      const disk = target();
      for (const [, offset, length] of zeroing.calls) zeroing.disk.copy(disk, offset, offset, offset + length);
      return disk;
    } finally {
      await pool.close();
    }
  });
}

describe("copyDisk", () => {
  it("gives worker threads jobs of 1 MiB, to bound their buffers", async (context) => {
    const submit = context.mock.method(JobPool.prototype, "submit");
    const disk = randomBytes(4096 * KIB);
    const image = fakeImage(disk.length, () => [plainExtent(0, disk.length, 0)]);
    assert.ok((await copy(image, disk, 2)).equals(disk));
    assert.equal(submit.mock.callCount(), 4);
  });

  it("copies plain, compressed, inline, zero and hole extents", async () => {
    const disk = Buffer.alloc(512 * KIB);
    baseDisk(64 * KIB).copy(disk, 0);
    baseDisk(64 * KIB, 9).copy(disk, 128 * KIB);
    disk.write("from the log", 256 * KIB);
    const packed = zlib.deflateRawSync(disk.subarray(128 * KIB, 192 * KIB));
    const file = Buffer.concat([Buffer.alloc(4096, 0x77), packed, disk.subarray(0, 64 * KIB)]);
    const stored = {
      encoding: "deflate",
      offset: 4096,
      length: packed.length,
      decodedLength: 64 * KIB,
      skip: 0,
    } as const;
    const inline = Uint8Array.from(disk.subarray(256 * KIB, 260 * KIB));
    const answers: Readonly<Record<number, readonly Extent[]>> = {
      0: [plainExtent(0, 64 * KIB, 4096 + packed.length), { kind: "hole", offset: 64 * KIB, length: 64 * KIB }],
      [128 * KIB]: [{ kind: "data", offset: 128 * KIB, length: 64 * KIB, stored }],
      [192 * KIB]: [
        { kind: "zero", offset: 192 * KIB, length: 64 * KIB, hostOffset: 0 },
        { kind: "data", offset: 256 * KIB, length: 4 * KIB, stored: { encoding: "inline", bytes: inline } },
        { kind: "hole", offset: 260 * KIB, length: 252 * KIB },
      ],
    };
    const image = fakeImage(disk.length, (offset) => answers[offset] ?? []);
    for (const threads of [1, 2]) assert.ok((await copy(image, file, threads)).equals(disk));
  });

  it("copies more extents than one batch holds", async () => {
    const count = MAX_BATCH + 3000;
    const file = Buffer.alloc(count * 512);
    for (let i = 0; i < count; i++) file.writeUInt32LE(i + 1, i * 512);
    const disk = Buffer.alloc(file.length);
    // Neighbours on the disk lie far apart in the file.
    const place = (sector: number): number => ((sector * 7) % count) * 512;
    for (let i = 0; i < count; i++) file.copy(disk, i * 512, place(i), place(i) + 512);
    const image = fakeImage(disk.length, (offset) => {
      const first = offset / 512;
      return Array.from({ length: Math.min(8192, count - first) }, (_, i) => {
        return plainExtent(offset + i * 512, 512, place(first + i));
      });
    });
    assert.ok((await copy(image, file, 1)).equals(disk));
  });

  it("writes scattered clusters in disk order, 2 MiB at a time", async (context) => {
    const [count, length] = [256, 64 * KIB];
    const bytes = randomBytes(count * length);
    const places = Array.from({ length: count }, (_, i) => ((i * 7) % count) * length);
    const image = fakeImage(bytes.length, () => places.map((place, i) => plainExtent(i * length, length, place)));
    writeInline(context);
    const { mock } = context.mock.method(SectorWriter.prototype, "write");
    const disk = await copy(image, bytes, 1);
    assert.ok(disk.equals(Buffer.concat(places.map((place) => bytes.subarray(place, place + length)))));
    assert.deepEqual(
      mock.calls.map(({ arguments: [, offset] }) => offset / KIB / KIB),
      [0, 2, 4, 6, 8, 10, 12, 14],
    );
  });

  it("does not complete a truncated extent with the bytes of the job's next read", async () => {
    const extents = [plainExtent(0, 8 * KIB, 1020 * KIB), plainExtent(8 * KIB, 8 * KIB, 0)];
    const image = fakeImage(16 * KIB, () => extents);
    await assert.rejects(copy(image, Buffer.alloc(1024 * KIB, 1), 1), { code: "FORMAT_CORRUPT" });
  });

  it("does not read the holes of a sparse image file", { skip: requireHoles() }, async () => {
    const fd = openUnnamed(memoryFolder());
    try {
      const size = 256 * 1024 * KIB;
      fs.ftruncateSync(fd, size);
      fs.writeSync(fd, Buffer.alloc(4096, 1), 0, 4096, 0);
      fs.writeSync(fd, Buffer.alloc(4096, 2), 0, 4096, size / 2);
      const file = openLocalAccess({ fd, name: "sparse", size });
      const image = fakeImage(size, () => [plainExtent(0, size, 0)]);
      await withJobFiles(new Uint8Array(0), {}, async ({ spec }) => {
        const pool = openJobPool(spec, 1);
        const target = recordingTarget({ startsZeroed: true });
        await copyDisk(image, file, diskOutlet(target, pool));
        const { bytesRead, bytesWritten } = pool.counters;
        await pool.close();
        assert.equal(bytesWritten, 8192);
        assert.ok(bytesRead <= 256 * KIB, `read ${bytesRead}`);
      });
    } finally {
      fs.closeSync(fd);
    }
  });

  it("fails with FORMAT_CORRUPT for an extent past EOF", async () => {
    const image = fakeImage(64 * KIB, () => [plainExtent(0, 64 * KIB, 8192)]);
    for (const threads of [1, 2]) {
      await assert.rejects(
        copy(image, Buffer.alloc(10_000, 1), threads),
        (error) => error instanceof FormatError && error.code === "FORMAT_CORRUPT",
      );
    }
  });

  it("copies a disk of size 0", async () => {
    const image = fakeImage(0, () => []);
    assert.equal((await copy(image, Buffer.alloc(100), 1)).length, 0);
  });
});
