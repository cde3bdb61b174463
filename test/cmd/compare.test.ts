import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import * as fc from "fast-check";
import * as compare from "../../cmd/compare.ts";
import type { DiskPiece } from "../../importer/io/range-reader.ts";
import { firstDifference } from "../../importer/engine/first-difference.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { buildTar } from "../support/builders/tar.ts";
import { runCommand } from "../support/process/command-io.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { assertProperty } from "../support/property.ts";

async function runCompare(
  a: Uint8Array,
  b: Uint8Array,
  ...options: string[]
): Promise<{ status: number; stdout: string; stderr: string }> {
  return await withFolder(async (folder) => {
    const names = [path.join(folder, "a"), path.join(folder, "b")] as const;
    fs.writeFileSync(names[0], a);
    fs.writeFileSync(names[1], b);
    return await runCommand(compare, [...options, ...names]);
  });
}

const disk = sampleBytes("raw/patterned.raw");

describe("decant compare", () => {
  for (const { name } of samples()
    .filter(({ contentSha256 }) => contentSha256?.startsWith("0f611f20"))
    .filter((_, i) => i % 3 === 0)) {
    it(`finds ${name} equal to the raw disk`, async () => {
      const result = await runCompare(sampleBytes(name), disk);
      assert.deepEqual([result.status, result.stdout], [0, "disks are the same\n"]);
    });
  }

  it("exits 1 and prints the offset of the first difference", async () => {
    for (const at of [0, 511, 1_048_576, disk.length - 1]) {
      const other = Buffer.from(disk);
      other[at] = (other[at] ?? 0) ^ 0x80;
      for (const [a, b] of [
        [disk, other],
        [other, disk],
        [zlib.gzipSync(other), sampleBytes("qcow2/zlib.qcow2")],
      ] as const) {
        const { status, stdout } = await runCompare(a, b);
        assert.deepEqual([status, stdout], [1, `disks differ at offset ${at}\n`]);
      }
    }
  });

  it("selects the member of either image", async () => {
    const tar = buildTar([
      { name: "a.qcow2", content: sampleBytes("qcow2/two-partitions.qcow2") },
      { name: "b.qcow2", content: sampleBytes("qcow2/zlib.qcow2") },
    ]);
    for (const [a, b] of [
      [tar, disk],
      [disk, tar],
    ]) {
      assert.match((await runCompare(a, b)).stderr, /--member/);
      assert.equal((await runCompare(a, b, "--member", "a.qcow2")).status, 1);
      assert.equal((await runCompare(a, b, "--member", "b.qcow2")).status, 0);
    }
  });

  it("takes each image's format from its own option, and advises that option", async () => {
    const [text, image] = [Buffer.from("These are some notes.\n"), sampleBytes("qcow2/zlib.qcow2")];
    assert.match((await runCompare(text, text)).stderr, /set --format to raw/);
    assert.match((await runCompare(text, text, "-f", "raw")).stderr, /second image: .*set -F to raw/);
    assert.equal((await runCompare(text, text, "-f", "raw", "-F", "raw")).status, 0);
    assert.equal((await runCompare(disk, image, "-f", "raw")).status, 0);
    assert.equal((await runCompare(image, disk, "-F", "raw")).status, 0);
  });

  it("does not take an unconverted copy for the disk with -F raw", async () => {
    for (const image of [sampleBytes("qcow2/zlib.qcow2"), zlib.gzipSync(disk)])
      assert.equal((await runCompare(image, image, "-F", "raw")).status, 1);
  });

  it("refuses an empty image with --ignore-excess, which any disk would match", async () => {
    assert.match((await runCompare(Buffer.alloc(0), disk, "--ignore-excess")).stderr, /is empty.*SOURCE_TRUNCATED/);
  });

  it("finds two empty files the same with --ignore-excess", async () => {
    assert.equal((await runCompare(Buffer.alloc(0), Buffer.alloc(0), "--ignore-excess")).status, 0);
  });

  it("ignores only the second disk's excess with --ignore-excess", async () => {
    const device = Buffer.concat([disk, Buffer.alloc(4096, 7)]);
    assert.match((await runCompare(disk, device)).stderr, /first disk has only.*truncated.*--ignore-excess IMAGE/);
    const { status, stdout } = await runCompare(disk, device, "--ignore-excess");
    assert.deepEqual(
      [status, stdout],
      [0, `disks are the same in the first ${disk.length} bytes; the rest was ignored\n`],
    );
    assert.equal((await runCompare(device, disk, "--ignore-excess")).status, 1);
    device[disk.length - 1] = ~disk.readUInt8(disk.length - 1);
    assert.equal((await runCompare(disk, device, "--ignore-excess")).status, 1);
    assert.equal((await runCompare(disk, disk, "--ignore-excess", "--strict")).status, 2);
  });

  it("ignores trailing zeros of the longer disk, except with --strict", async () => {
    const longer = Buffer.concat([disk, Buffer.alloc(1_000_448)]);
    for (const [a, b] of [
      [disk, longer],
      [longer, disk],
    ] as const) {
      const loose = await runCompare(a, b);
      assert.deepEqual(
        [loose.status, loose.stdout],
        [0, `disks are the same; the longer one (${longer.length} bytes) ends in zeros\n`],
      );
      const strict = await runCompare(a, b, "--strict");
      assert.deepEqual([strict.status, strict.stdout], [1, `sizes differ: ${a.length} and ${b.length} bytes\n`]);
    }
    longer[longer.length - 1] = 1;
    assert.equal((await runCompare(disk, longer)).stdout, `disks differ at offset ${longer.length - 1}\n`);
  });

  it("exits 2 when an image is missing, truncated or encrypted", async () => {
    for (const bad of [
      sampleBytes("qcow2/encrypted.qcow2"),
      sampleBytes("qcow2/zlib.qcow2").subarray(0, 200_000 >> 2),
    ]) {
      const { status, stdout, stderr } = await runCompare(disk, bad);
      assert.deepEqual([status, stdout], [2, ""]);
      assert.match(stderr, /^decant: .*\[FORMAT_/);
    }
    const missing = await runCommand(compare, ["no such image", "nor this"]);
    assert.equal(missing.status, 2);
  });
});

describe("firstDifference", () => {
  const piece = fc.record({ length: fc.integer({ min: 1, max: 5 }), fill: fc.constantFrom(undefined, 0, 0, 1) });

  it("returns the first differing offset for any chunk boundaries", async () => {
    await assertProperty(
      fc.property(fc.array(piece, { maxLength: 8 }), fc.array(piece, { maxLength: 8 }), async (a, b) => {
        const [left, right] = [a, b].map((list) =>
          list.flatMap(({ length, fill }) => Array.from({ length }, () => fill ?? 0)),
        ) as [number[], number[]];
        const length = Math.max(left.length, right.length);
        const at = Array.from({ length }, (_, i) => i).find((i) => (left[i] ?? 0) !== (right[i] ?? 0));
        assert.equal(await firstDifference(reusingBuffer(a), reusingBuffer(b)), at);
      }),
      { seed: 4, numRuns: 500 },
    );
  });
});

/** Yields pieces that share one buffer, which is overwritten after each. */
async function* reusingBuffer(
  list: readonly { readonly length: number; readonly fill: number | undefined }[],
): AsyncGenerator<DiskPiece> {
  const memory = new Uint8Array(16);
  let offset = 0;
  for (const { length, fill } of list) {
    yield { offset, length, bytes: fill === undefined ? undefined : memory.subarray(0, length).fill(fill) };
    memory.fill(0xa5);
    offset += length;
  }
}
