import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { FormatError } from "../../../../formats/errors.ts";
import { JobDecoder } from "../../../../importer/engine/jobs/job-decoder.ts";
import { measureJob } from "../../../../importer/engine/jobs/split-job.ts";
import type { Job } from "../../../../importer/engine/jobs/job.ts";
import type { DataExtent } from "../../../../importer/engine/jobs/planner.ts";
import { baseDisk } from "../../../support/builders/base-disk.ts";
import { localJob, plain, withJobFiles, type JobFilesOptions } from "../../../support/drivers/job-files.ts";
import { blocksOf, chooseOutput } from "../../../../importer/targets/output/output.ts";

const KIB = 1024;
const CLUSTER = 64 * KIB;
const disk = baseDisk(1024 * KIB).map((byte) => byte | 1); // no zeros in it

const control = { stopped: new Int32Array(1) };

/** Decodes the job in a slot of exactly its length, and writes the pieces. */
function execute(image: Uint8Array, job: Job, options: JobFilesOptions = {}) {
  return withJobFiles(image, options, ({ spec, target }) => {
    using decoder = new JobDecoder(spec, control);
    const result = decoder.decode(job, new Uint8Array(measureJob(job, false).bytesForSlot));
    for (const { bytes, offset } of result.pieces) fs.writeSync(spec.storage.fd, bytes, 0, bytes.length, offset);
    return { result, totals: result.counters, target: target() };
  });
}

/** An image of `contents` as consecutive deflated clusters, mapped from disk offset `offset`. */
function deflated(contents: readonly Uint8Array[], offset = 0): { image: Buffer; extents: DataExtent[] } {
  const parts = contents.map((content) => zlib.deflateRawSync(content));
  let storedAt = 0;
  const extents = parts.map((part, i): DataExtent => {
    const stored = {
      encoding: "deflate",
      offset: storedAt,
      length: part.length,
      decodedLength: CLUSTER,
      skip: 0,
    } as const;
    storedAt += part.length;
    return { offset: offset + i * CLUSTER, length: CLUSTER, stored };
  });
  return { image: Buffer.concat(parts), extents };
}

function clusters(...numbers: readonly number[]): Uint8Array[] {
  return numbers.map((number) => Uint8Array.from(disk.subarray(number * CLUSTER, (number + 1) * CLUSTER)));
}

function whole(image: Uint8Array, extents: readonly DataExtent[]): Job {
  return localJob(image, ...extents);
}

describe("JobDecoder", () => {
  it("copies several plain extents from their positions in the job's bytes", async () => {
    const image = Buffer.from(disk.subarray(CLUSTER, 3 * CLUSTER));
    const rows = localJob(image, plain(40 * KIB, 20_000, 512), plain(0, 9000, 60_000));
    const job = { ...rows, bytes: image.subarray(512), positions: rows.positions.map((at) => at - 512) };
    const { target, totals } = await execute(image, job);
    assert.ok(target.subarray(40 * KIB, 40 * KIB + 20_000).equals(image.subarray(512, 20_512)));
    assert.ok(target.subarray(0, 9000).equals(image.subarray(60_000, 69_000)));
    assert.equal(target.length, 40 * KIB + 20_000);
    assert.equal(totals.bytesDecoded, 0);
    assert.equal(totals.bytesWritten + totals.bytesZeroed, 29_000);
  });

  it("coalesces consecutive clusters into one write", async () => {
    const contents = clusters(1, 2, 3, 4);
    const { image, extents } = deflated(contents, CLUSTER);
    const { target, totals } = await execute(image, whole(image, extents), { startsZeroed: false });
    assert.ok(target.subarray(CLUSTER).equals(Buffer.concat(contents)));
    assert.deepEqual([totals.writes, totals.bytesWritten, totals.bytesDecoded], [1, 4 * CLUSTER, 4 * CLUSTER]);
  });

  it("coalesces at most 512 KiB, and not across a gap", async () => {
    const contents = clusters(...Array.from({ length: 20 }, () => 1));
    const { image, extents } = deflated(contents);
    const long = await execute(image, whole(image, extents), { startsZeroed: false });
    assert.equal(long.totals.writes, 3);
    assert.ok(long.target.equals(Buffer.concat(contents)));
    const apart = extents.slice(0, 2).map((extent, i) => ({ ...extent, offset: 2 * i * CLUSTER }));
    assert.equal((await execute(image, whole(image, apart), { startsZeroed: false })).totals.writes, 2);
  });

  it("writes a plain extent between compressed clusters at its offset", async () => {
    const { image, extents } = deflated(clusters(1, 2));
    const file = Buffer.concat([image, Buffer.alloc(CLUSTER, 9)]);
    const [one, two] = extents;
    assert.ok(one !== undefined && two !== undefined);
    const rows = [one, plain(CLUSTER, CLUSTER, image.length), { ...two, offset: 2 * CLUSTER }];
    const { target } = await execute(file, whole(file, rows));
    const [first = file, second = file] = clusters(1, 2);
    assert.ok(target.equals(Buffer.concat([first, Buffer.alloc(CLUSTER, 9), second])));
  });

  it("writes only the part of a cluster that skip and length select", async () => {
    const [content = new Uint8Array(0)] = clusters(1);
    const image = zlib.deflateRawSync(content);
    const part = (skip: number, length: number): DataExtent => ({
      offset: skip,
      length,
      stored: { encoding: "deflate", offset: 0, length: image.length, decodedLength: CLUSTER, skip },
    });
    for (const [skip, length] of [
      [0, 4096],
      [4096, 8192],
      [CLUSTER - 512, 512],
    ] as const) {
      const { target, totals } = await execute(image, whole(image, [part(skip, length)]));
      assert.ok(target.subarray(skip).equals(content.subarray(skip, skip + length)));
      assert.equal(target.length, skip + length);
      assert.equal(totals.bytesWritten, length);
    }
    // A partial cluster is not coalesced with the next one.
    const rows = [part(0, 4096), { ...part(8192, 4096), offset: 4096 }];
    const { target } = await execute(image, whole(image, rows));
    assert.ok(target.equals(Buffer.concat([content.subarray(0, 4096), content.subarray(8192, 12_288)])));
  });

  it("skips 4 KiB blocks of zeros on a target that starts zeroed", async () => {
    const image = Buffer.alloc(256 * KIB);
    image.fill(1, 5000, 5001);
    image.fill(1, 200_000, 200_100);
    const { target, totals, result } = await execute(image, whole(image, [plain(0, image.length, 0)]));
    assert.deepEqual([totals.writes, totals.bytesWritten], [2, 2 * 4096]);
    assert.equal(totals.bytesZeroed, image.length - 2 * 4096);
    assert.equal(result.zeroRanges.length, 0);
    assert.ok(target.equals(image.subarray(0, target.length)));
  });

  it("reports zero runs of at least 64 KiB on a non-zeroed target, and writes shorter ones", async () => {
    const image = Buffer.alloc(400 * KIB, 1);
    image.fill(0, 4 * KIB, 64 * KIB); // 60 KiB
    image.fill(0, 128 * KIB, 192 * KIB); // 64 KiB
    image.fill(0, 256 * KIB - 1, 384 * KIB + 1); // 128 KiB in whole grains
    const job = whole(image, [plain(0, image.length, 0)]);
    const before = Buffer.alloc(image.length, 0xee);
    const { target, totals, result } = await execute(image, job, { startsZeroed: false, target: before });
    assert.deepEqual([...result.zeroRanges], [128 * KIB, 64 * KIB, 256 * KIB, 128 * KIB]);
    assert.equal(totals.bytesZeroed, 192 * KIB);
    for (const [start, end] of [
      [128 * KIB, 192 * KIB],
      [256 * KIB, 384 * KIB],
    ] as const) {
      assert.ok(target.subarray(start, end).equals(before.subarray(start, end)), "left to the target's own means");
      image.copy(target, start, start, end);
    }
    assert.ok(target.equals(image));
  });

  it("does not report the previous job's zero ranges", () => {
    const image = Buffer.alloc(128 * KIB);
    using decoder = new JobDecoder({ skipsZeros: false }, control);
    assert.equal(decoder.decode(whole(image, [plain(0, image.length, 0)])).zeroRanges.length, 2);
    assert.equal(decoder.decode(whole(image, [plain(0, 512, 0)])).zeroRanges.length, 0);
  });

  it("refuses plain data that lies beyond the end of the image", async () => {
    const image = Buffer.alloc(1000, 1);
    await assert.rejects(
      execute(image, whole(image, [plain(8 * CLUSTER, 512, 600)])),
      (error) =>
        error instanceof FormatError &&
        error.code === "FORMAT_CORRUPT" &&
        /0x80000 .*beyond the end/.test(error.message),
    );
  });

  it("reports the disk offset and the cause of a decompression error", async () => {
    const { image, extents } = deflated(clusters(1), 3 * CLUSTER);
    image.fill(0xff, 0, 40);
    await assert.rejects(execute(image, whole(image, extents)), (error) => {
      assert.ok(error instanceof FormatError && error.cause instanceof FormatError);
      assert.equal(error.code, "FORMAT_CORRUPT");
      assert.match(error.message, /0x30000 cannot be decompressed/);
      assert.match(error.remedy, /download it again/);
      assert.deepEqual(error.context, { offset: 3 * CLUSTER, hostOffset: 0 });
      return true;
    });
  });

  it("decodes the same with the portable decoders", async () => {
    const contents = clusters(1, 2);
    const { image, extents } = deflated(contents);
    for (const decoders of ["auto", "portable"] as const) {
      const { target } = await execute(image, whole(image, extents), { decoders });
      assert.ok(target.equals(Buffer.concat(contents)));
    }
  });

  it("shows its progress for each cluster that it compresses, so that this does not pass for a pause", () => {
    const bytes = Buffer.alloc(16 * CLUSTER, 1);
    let beats = 0;
    const heartbeat = new Proxy([], { set: () => ++beats > 0 });
    const blocks = blocksOf(chooseOutput({ outputFormat: "qcow2", compression: "zlib" }));
    using decoder = new JobDecoder({ blocks, skipsZeros: true, libraries: "portable" }, { ...control, heartbeat });
    decoder.decode(localJob(bytes, plain(0, bytes.length, 0)), Buffer.alloc(bytes.length));
    assert.equal(beats, 17);
  });
});
