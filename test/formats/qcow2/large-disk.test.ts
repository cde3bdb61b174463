import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Extent, Need } from "../../../formats/disk-format.ts";
import { qcow2 } from "../../../formats/qcow2/qcow2.ts";
import { guestImage } from "../../support/builders/qcow2.ts";
import { allExtents, answer, openImage, parse } from "../../support/drivers/parse.ts";
import { requireTools } from "../../support/tools.ts";

const TIB = 2 ** 40;

/** Walks the disk in steps of `step` and counts the reads. */
function walk(image: Uint8Array, step: number): { extents: Extent[]; needs: Need[] } {
  const opened = openImage(qcow2, image);
  const needs: Need[] = [];
  const extents: Extent[] = [];
  const size = opened.virtualSize ?? 0;
  for (let offset = 0; offset < size;) {
    for (const extent of parse(image, opened.extents(offset, Math.min(step, size - offset)), needs)) {
      extents.push(extent);
      offset = extent.offset + extent.length;
    }
  }
  return { extents, needs };
}

describe("a large qcow2 disk", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  for (const [size, clusterSize] of [
    [15, "64k"],
    [15, "2M"],
    [64, "64k"],
  ] as const) {
    it(`is mapped in a few reads when empty (${size} TiB, ${clusterSize} clusters)`, () => {
      const image = guestImage(`${size}T`, `cluster_size=${clusterSize}`, []);

      const { extents, needs } = walk(image, Number.MAX_SAFE_INTEGER);
      assert.deepEqual(extents, [{ kind: "hole", offset: 0, length: size * TIB }]);
      assert.ok(needs.length <= 1);
      const steps = walk(image, 2 ** 30);
      assert.equal(steps.extents.length, size * 1024);
      assert.ok(steps.needs.length <= 1);
      const scan = openImage(qcow2, image).scan();
      let scanNeeds = 0;
      for (let step = scan.next(); step.done !== true;) {
        scanNeeds++;
        assert.ok("offset" in step.value);
        step = scan.next(answer(image, step.value));
      }
      assert.ok(scanNeeds <= 5, `${scanNeeds} needs`);
    });
  }

  it("is mapped by reading only its allocated L2 tables", () => {
    const image = guestImage("15T", "", ["write -P 1 1T 64k", "write -P 2 14T 64k"]);
    const { extents, needs } = walk(image, Number.MAX_SAFE_INTEGER);
    assert.deepEqual(
      extents.map((e) => [e.kind, e.offset, e.length]),
      [
        ["hole", 0, TIB],
        ["data", TIB, 65536],
        ["hole", TIB + 65536, 13 * TIB - 65536],
        ["data", 14 * TIB, 65536],
        ["hole", 14 * TIB + 65536, TIB - 65536],
      ],
    );
    assert.equal(needs.length, 3);
  });

  it("returns partial results if many tables must be read", () => {
    // Each L2 table is 2 MiB long and covers 512 GiB.
    const writes = [0, 1, 2, 3].map((i) => `write -z ${i}T 2M`);
    const image = guestImage("4T", "cluster_size=2M", writes);
    const first = parse(image, openImage(qcow2, image).extents(0, 4 * TIB));
    const all = allExtents(openImage(qcow2, image), image);
    assert.ok(first.length < all.length, "one call read every table");
    assert.equal(
      all.reduce((sum, extent) => sum + extent.length, 0),
      4 * TIB,
    );
  });
});
