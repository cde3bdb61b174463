import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { raw } from "../../../formats/raw.ts";
import { vpc } from "../../../formats/vpc/vpc.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { assertSameMap, imageOf, mapOf } from "../../support/builders/qemu-images.ts";
import { buildFooter } from "../../support/builders/vhd.ts";
import { allExtents, openImage, readDisk, scanDisk } from "../../support/drivers/parse.ts";
import { requireTools } from "../../support/tools.ts";

const MIB = 1024 * 1024;

describe("a fixed VHD from qemu-img", { skip: requireTools("qemu-img") }, () => {
  it("is recognised by its footer, which is not guest data", () => {
    const disk = baseDisk();
    const image = imageOf(disk, "vpc", ["-o", "subformat=fixed,force_size=on"]);
    assert.equal(image.length, 8_389_120);
    assert.ok(vpc.probe(image.subarray(0, 65536), image.subarray(-512)));
    assert.ok(!vpc.probe(image.subarray(0, 65536), undefined));
    assert.ok(disk.equals(readDisk(vpc, image)));
    const scanned = scanDisk(vpc, image);
    assert.ok(disk.equals(scanned.disk));
    assert.equal(scanned.lateBytes, 0);
    assert.ok(disk.equals(scanDisk(raw, image, undefined).disk), "and so it is in a stream");
    assertSameMap(allExtents(openImage(vpc, image), image), mapOf(image, "vpc"), false);
  });

  it("has the footer's size, which qemu-img rounds up without force_size", () => {
    const disk = baseDisk();
    const image = imageOf(disk, "vpc", ["-o", "subformat=fixed"]);
    const read = readDisk(vpc, image);
    assert.equal(read.length, 8_390_656);
    assert.ok(disk.equals(read.subarray(0, disk.length)));
  });
});

describe("a fixed VHD", () => {
  const disk = baseDisk(MIB);

  it("has the size of the data before its footer, regardless of the creator", () => {
    for (const creator of ["vpc ", "win ", "vbox"]) {
      const image = Buffer.concat([disk, buildFooter({ type: 2, currentSize: MIB, creator, geometry: [10, 4, 17] })]);
      assert.ok(disk.equals(readDisk(vpc, image)), creator);
    }
  });

  it("is rejected if the footer gives a different size", () => {
    for (const currentSize of [MIB - 512, MIB + 512, 0]) {
      const image = Buffer.concat([disk, buildFooter({ type: 2, currentSize })]);
      assert.throws(() => openImage(vpc, image), { code: "FORMAT_INVALID", remedy: /raw/ });
    }
  });

  it("may have up to 2 MiB of zeros before its footer, in whole sectors, also in a stream", () => {
    for (const size of [MIB, 3 * MIB + 512, 5 * MIB]) {
      const [data, footer] = [Buffer.alloc(size, 7), buildFooter({ type: 2, currentSize: size })];
      for (const gap of [512, MIB, 2 * MIB - 512, 2 * MIB]) {
        const image = Buffer.concat([data, Buffer.alloc(gap), footer]);
        assert.ok(data.equals(readDisk(vpc, image)) && data.equals(scanDisk(raw, image, undefined).disk));
      }
      for (const gap of [Buffer.alloc(2 * MIB + 512), Buffer.alloc(100), Buffer.alloc(MIB).fill(1, MIB - 1)]) {
        const image = Buffer.concat([data, gap, footer]);
        assert.throws(() => openImage(vpc, image), { code: "FORMAT_INVALID" });
        assert.throws(() => scanDisk(raw, image, undefined), { code: "FORMAT_INVALID" });
      }
    }
  });

  it("is rejected behind a copy of its footer, which has shifted the disk", () => {
    const footer = buildFooter({ type: 2, currentSize: MIB });
    assert.throws(() => openImage(vpc, Buffer.concat([footer, Buffer.alloc(MIB), footer])), { code: "FORMAT_INVALID" });
  });

  it("shows the creator without unprintable characters", () => {
    const image = Buffer.concat([disk, buildFooter({ type: 2, currentSize: MIB, creator: "\u0001a\0\0" })]);
    assert.deepEqual(openImage(vpc, image).features, ["fixed", "creator ?a"]);
  });
});
