import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MIB } from "../../formats/helpers/bytes.ts";
import { parallels } from "../../formats/parallels.ts";
import { baseDisk } from "../support/builders/base-disk.ts";
import { noise } from "../support/builders/noise.ts";
import { assertSameMap, imageOf, mapOf, rawOf } from "../support/builders/qemu-images.ts";
import { expectDisk, expectRefusal } from "../support/drivers/expect-conversion.ts";
import { allExtents, openImage } from "../support/drivers/parse.ts";
import { requireTools } from "../support/tools.ts";

const CLUSTER = 63 * 512;

/** In the old layout, which qemu-img reads but does not write: clusters of 63 sectors, placed by sector and out of order. */
function oldImage(fields: Record<number, number> = {}): Buffer {
  const file = Buffer.concat([Buffer.alloc(512), noise(0, 3 * CLUSTER)]);
  file.write("WithoutFreeSpace");
  const header = { 16: 2, 28: 63, 32: 4, 36: 4 * 63 - 5, 64: 1 + 63, 68: 1 + 2 * 63, 76: 1, ...fields };
  for (const [at, value] of Object.entries(header)) file.writeUInt32LE(value, Number(at));
  return file;
}

describe("a Parallels image", { skip: requireTools("qemu-img") }, () => {
  for (const options of [[], ["-o", "cluster_size=64k"]]) {
    it(`of qemu-img ${options.join(" ")} has its disk and its map`, async () => {
      const disk = baseDisk(5 * MIB + 512);
      const image = imageOf(disk, "parallels", options);
      await expectDisk(image, disk);
      assertSameMap(allExtents(openImage(parallels, image), image), mapOf(image, "parallels"), true);
    });
  }

  it("of the old layout reads as in qemu-img, whatever the high half of its size", async () => {
    const image = oldImage({ 40: 7 });
    await expectDisk(image, rawOf(image, "parallels"));
  });

  it("always warns that it may be one layer, and also if it was not closed", () => {
    const codes = (image) => openImage(parallels, image).warnings.map(({ code }) => code);
    assert.deepEqual(
      [codes(oldImage()), codes(oldImage({ 44: 0x746f6e59 }))],
      [["PARALLELS_ONE_LAYER"], ["PARALLELS_ONE_LAYER", "PARALLELS_IN_USE"]],
    );
  });

  for (const [what, fields, code] of [
    ["another version", { 16: 3 }, "FORMAT_UNSUPPORTED"],
    ["no cluster size", { 28: 0 }, "FORMAT_OUT_OF_BOUNDS"],
    ["too many clusters", { 32: 2 ** 30 }, "FORMAT_OUT_OF_BOUNDS"],
    ["a disk larger than its clusters", { 36: 4 * 63 + 1 }, "FORMAT_INVALID"],
    ["a cluster beyond its end", { 72: 1000 }, "FORMAT_CORRUPT"],
    ["two entries for one cluster", { 72: 1 + 63 }, "FORMAT_CORRUPT"],
  ] as const) {
    it(`is refused with ${what}`, () => expectRefusal(oldImage(fields), code, []));
  }
});
