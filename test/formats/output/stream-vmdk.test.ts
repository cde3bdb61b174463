/**
 * The rules of "Virtual Disk Format 5.0" that sequential readers rely on, and that qemu-img does not check.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { inflateSync } from "node:zlib";
import { openZlibEncoder } from "../../../formats/codecs/zlib-encoder.ts";
import { alignUp, KIB, MIB } from "../../../formats/helpers/bytes.ts";
import { streamVmdkOutput, VmdkEncoder } from "../../../formats/output/stream-vmdk.ts";
import { noise } from "../../support/builders/noise.ts";

const OPTIONS = { adapter_type: "legacyESX", hwversion: "4294967295", toolsversion: "2147483647" };
const open = () => streamVmdkOutput.layout.open(OPTIONS, "");

function fileOf(size, offsets) {
  const [encoder, chunks] = [open(), []];
  const keep = (more) => chunks.push(...Array.from(more, (chunk) => Buffer.from(chunk)));
  keep(encoder.head(size));
  for (const offset of offsets) keep(encoder.data(Buffer.alloc(600, 1), offset));
  keep(encoder.tail({ size }));
  return Buffer.concat(chunks);
}

it("a VMDK has each table after its grains, and then the directory, the footer and the end marker", () => {
  const file = fileOf(100 * MIB, [0, 64 * KIB, 70 * MIB]);
  const seen = [];
  for (let at = 512 * file.readUInt32LE(64); at < file.length;) {
    const [value, length] = [file.readUInt32LE(at), file.readUInt32LE(at + 8)];
    seen.push(length > 0 ? 512 * value : ["end", "table", "directory", "footer"][file.readUInt32LE(at + 12)]);
    at += length > 0 ? alignUp(12 + length, 512) : 512 * (1 + value);
  }
  assert.deepEqual(seen, [0, 64 * KIB, "table", 70 * MIB, "table", "directory", "footer", "end"]);
  assert.deepEqual([file.readUInt32LE(4), file.readUInt32LE(8), file.readBigInt64LE(56)], [3, 0x3_0001, -1n]);
  const footer = Buffer.from(file.subarray(-1024, -512));
  assert.equal(512 * footer.readUInt32LE(56), file.length - 4 * 512);
  assert.deepEqual(footer.fill(0xff, 56, 64), file.subarray(0, 512));
});

it("a VMDK's descriptor fits into its first sector, even for the largest disk", () => {
  const [head] = open().head(streamVmdkOutput.maxSize());
  assert.match(head.toString("latin1", 512, 1024), /^# Disk DescriptorFile\n.*toolsVersion = "2147483647"\n/s);
});

it("a VMDK refuses to grow beyond what its tables can address", () => {
  const encoder = new VmdkEncoder(OPTIONS, "", 1000);
  const add = (grain) => [...encoder.data(Buffer.alloc(64 * KIB), grain * 64 * KIB)];
  for (let grain = 0; grain < 6; grain++) add(grain);
  assert.throws(() => add(6), { code: "FORMAT_OUT_OF_BOUNDS" });
});

for (const libraries of ["auto", "portable"]) {
  it(`the ${libraries} encoder gives a zlib stream, also for a grain that does not shrink`, () => {
    const encoder = openZlibEncoder({ type: "zlib", level: 4 }, libraries);
    for (const grain of [Buffer.from(noise(1, 64 * KIB)), Buffer.alloc(64 * KIB, "text")])
      assert.deepEqual(inflateSync(encoder.encode(grain)), grain);
    encoder.close?.();
  });
}
