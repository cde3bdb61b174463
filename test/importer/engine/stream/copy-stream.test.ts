import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ByteStream } from "../../../../formats/helpers/byte-stream.ts";
import type { DiskFormat } from "../../../../formats/disk-format.ts";
import { FormatError } from "../../../../formats/errors.ts";
import { qcow2 } from "../../../../formats/qcow2/qcow2.ts";
import { raw } from "../../../../formats/raw.ts";
import { StreamCopier } from "../../../../importer/engine/stream/copy-stream.ts";
import { MAX_HELD_BYTES } from "../../../../importer/engine/stream/hold.ts";
import type { Spill } from "../../../../importer/io/spill.ts";
import { Slab, SLOT_LENGTH } from "../../../../importer/engine/jobs/slab.ts";
import { memoryDisk } from "../../../support/fakes/memory-pool.ts";
import { sparseStreamOf, streamOf } from "../../../support/fakes/streams.ts";

const MIB = 1024 * 1024;

/** A disk in which every 4 KiB block is unique. */
function numbered(length: number): Buffer {
  const disk = Buffer.alloc(length);
  for (let at = 0; at < length; at += 4096) disk.writeUInt32LE(at / 4096 + 1, at);
  for (let at = 2048; at < length; at += 4096) disk.writeUInt32LE((at * 2_654_435_761) >>> 0, at);
  return disk;
}

interface Copied {
  disk: Buffer;
  outcome: string;
  spilled: number;
}

async function copyStream(
  format: DiskFormat,
  file: Uint8Array,
  spill?: Spill,
  pieces?: (i: number) => number,
  delay = 3,
  open: (...args: Parameters<typeof streamOf>) => ByteStream = streamOf,
): Promise<Copied> {
  const slab = new Slab(6);
  slab.bytes.fill(0xaa);
  const stream = new StreamCopier(open(file, pieces), slab, () => {
    if (spill === undefined) throw new Error("no place to spill");
    return spill;
  });
  const image = await stream.drive(format.open(undefined));
  const target = memoryDisk(delay);
  const outcome = await stream.copy(image, target.outlet);
  const size = await stream.finish();
  return { disk: target.bytes(size), outcome, spilled: stream.spilledBytes };
}

class MemorySpill implements Spill {
  readonly bytes = Buffer.alloc(128 * MIB);

  isDirty = false;

  async sync() {
    this.isDirty = false;
  }

  async write(bytes: Uint8Array, offset: number) {
    this.isDirty = true;
    this.bytes.set(bytes, offset);
  }

  read(into: Uint8Array, offset: number): void {
    assert.ok(!this.isDirty);
    into.set(this.bytes.subarray(offset, offset + into.length));
  }

  close(): void {
    // Nothing to release.
  }
}

describe("StreamCopier", () => {
  for (const length of [0, 1, SLOT_LENGTH, SLOT_LENGTH + 1, 9 * SLOT_LENGTH + 777, 40 * SLOT_LENGTH]) {
    it(`copies a raw stream of ${length} bytes without spilling`, async () => {
      const file = numbered(Math.ceil(length / 4096) * 4096).subarray(0, length);
      const { disk, outcome, spilled } = await copyStream(raw, file, undefined, (i) => 1 + ((i * 7919) % 300_000));
      assert.equal(outcome, "placed");
      assert.equal(spilled, 0);
      assert.equal(disk.length, Math.ceil(length / 512) * 512);
      assert.ok(disk.subarray(0, length).equals(file));
    });
  }

  it("submits no job for a MiB of zeros", async () => {
    const file = Buffer.alloc(5 * MIB);
    file.fill(1, 2 * MIB, 3 * MIB);
    file.fill(1, 4 * MIB + 4096, 4 * MIB + 8192);
    for (const bytes of [streamOf(file), sparseStreamOf(file, () => 128 * 1024)]) {
      const slab = new Slab(6);
      slab.bytes.fill(0xaa);
      const stream = new StreamCopier(bytes, slab, () => assert.fail("nothing is to be spilled"));
      const image = await stream.drive(raw.open(undefined));
      const target = memoryDisk();
      await stream.copy(image, target.outlet);
      assert.ok(target.bytes(file.length).equals(file));
      assert.equal(target.jobs.length, 2);
      assert.deepEqual(
        target.zeros.flatMap(([offset, length]) => Array.from({ length: length / MIB }, (_, i) => offset / MIB + i)),
        [0, 1, 3],
      );
    }
  });

  for (const tail of [0, 100, 512, 4096, 3 * MIB]) {
    it(`takes a long run of reported zeros in a few ranges, with ${tail} more at the end`, async () => {
      const file = Buffer.alloc(40 * MIB + tail).fill(1, 30 * MIB - 1, 30 * MIB + 1);
      const slab = new Slab(6);
      slab.bytes.fill(0xaa);
      const stream = new StreamCopier(
        sparseStreamOf(file, () => 300_000),
        slab,
        () => assert.fail("a spill"),
      );
      const target = memoryDisk();
      await stream.copy(await stream.drive(raw.open(undefined)), target.outlet);
      assert.equal(await stream.finish(), Math.ceil(file.length / 512) * 512);
      assert.ok(target.bytes(file.length).equals(file));
      assert.ok(target.zeros.length <= 6, `${target.zeros.length} ranges`);
      assert.ok(target.zeros.reduce((sum, [, length]) => sum + length, 0) >= 38 * MIB);
    });
  }

  it("writes a short run of zeros that a sparse stream reports", async () => {
    const file = Buffer.alloc(2 * MIB + 4096);
    const { disk } = await copyStream(raw, file, undefined, () => 128 * 1024, 3, sparseStreamOf);
    assert.ok(disk.equals(file));
  });

  it("writes the same qcow2 disk from a sparse and a plain stream", async () => {
    for (const order of ["tables first", "tables last"] as const) {
      const { file } = shuffledQcow2(200, order);
      file.fill(0, 6 * MIB, 9 * MIB + 32 * 1024);
      const plain = await copyStream(qcow2, file);
      const sparse = await copyStream(qcow2, file, undefined, () => 64 * 1024, 3, sparseStreamOf);
      assert.ok(sparse.disk.equals(plain.disk), order);
    }
  });

  it("copies clusters that are stored out of order", async () => {
    const { file, disk } = shuffledQcow2(64, "tables first");
    const copied = await copyStream(qcow2, file);
    assert.ok(copied.disk.equals(disk));
    assert.equal(copied.spilled, 0);
  });

  it("buffers data that precedes its table, up to MAX_HELD_BYTES", async () => {
    const clusters = Math.floor(MAX_HELD_BYTES / 65_536) - 80;
    const { file, disk } = shuffledQcow2(clusters, "tables last");
    const copied = await copyStream(qcow2, file);
    assert.ok(copied.disk.equals(disk));
    assert.equal(copied.outcome, "placed");
  });

  it("spills data beyond MAX_HELD_BYTES, and fails without a spill file", async () => {
    const clusters = Math.floor(MAX_HELD_BYTES / 65_536) + 200;
    const { file, disk } = shuffledQcow2(clusters, "tables last");
    const copied = await copyStream(qcow2, file, new MemorySpill());
    assert.equal(copied.outcome, "spilled");
    assert.ok(copied.spilled > 0);
    assert.ok(copied.disk.equals(disk));
    await assert.rejects(copyStream(qcow2, file), /no place to spill/);
  });

  it("syncs the spill file before it reads a table from it", async () => {
    const file = numbered(MAX_HELD_BYTES + 8 * MIB);
    const copier = new StreamCopier(streamOf(file), new Slab(6), () => new MemorySpill());
    function* lastThenFirst() {
      yield { offset: file.length - 512, length: 512 };
      return yield { offset: MIB, length: 512 };
    }
    assert.ok(file.subarray(MIB, MIB + 512).equals(await copier.drive(lastThenFirst())));
  });

  it("fails if the stream ends inside its data", async () => {
    const { file } = shuffledQcow2(64, "tables first");
    for (const length of [file.length - 1, file.length - 70_000, 5 * 65_536 + 1]) {
      await assert.rejects(
        copyStream(qcow2, file.subarray(0, length)),
        (error) => error instanceof FormatError && (error.code === "FORMAT_CORRUPT" || error.code === "FORMAT_INVALID"),
      );
    }
  });

  it("rejects an image that refers to bytes the stream has already passed", async () => {
    const { file } = shuffledQcow2(600, "tables first");
    // The last cluster reuses the first one's host offset, which has been released by then.
    const second = secondTable(file);
    await assert.rejects(
      copyStream(qcow2, second, undefined, undefined, 0),
      (error) => error instanceof FormatError && /the stream has passed/.test(error.message),
    );
  });
});

/** A qcow2 v2 of `clusters` plain clusters of 64 KiB, all allocated, at shuffled places. */
function shuffledQcow2(clusters: number, order: "tables first" | "tables last"): { file: Buffer; disk: Buffer } {
  const size = 65_536;
  const disk = numbered(clusters * size);
  // Cluster 0: header. Then L1, L2 and data, or data, L1 and L2.
  const [l1, l2, data] = order === "tables first" ? [1, 2, 3] : [1 + clusters, 2 + clusters, 1];
  const file = Buffer.alloc((clusters + 3) * size);
  file.write("QFI\xfb", 0, "latin1");
  file.writeUInt32BE(2, 4);
  file.writeUInt32BE(16, 20);
  file.writeBigUInt64BE(BigInt(disk.length), 24);
  file.writeUInt32BE(1, 36);
  file.writeBigUInt64BE(BigInt(l1 * size), 40);
  file.writeBigUInt64BE((1n << 63n) | BigInt(l2 * size), l1 * size);
  for (let i = 0; i < clusters; i++) {
    const place = data + ((i * 17) % clusters);
    file.writeBigUInt64BE((1n << 63n) | BigInt(place * size), l2 * size + 8 * i);
    disk.copy(file, place * size, i * size, (i + 1) * size);
  }
  return { file, disk };
}

/** Adds a second L2 table at the end of the file that names the first data cluster again. */
function secondTable(file: Buffer): Buffer {
  const longer = Buffer.concat([file, Buffer.alloc(65_536)]);
  const size = 8192 * 65_536 + 65_536;
  longer.writeBigUInt64BE(BigInt(size), 24);
  longer.writeUInt32BE(2, 36);
  longer.writeBigUInt64BE((1n << 63n) | BigInt(file.length), 65_536 + 8);
  longer.writeBigUInt64BE((1n << 63n) | BigInt(3 * 65_536), file.length);
  return longer;
}
