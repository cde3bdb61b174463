import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { KIB, TIB } from "../../../../formats/helpers/bytes.ts";
import { ChangedBlocks } from "../../../../importer/sources/vsphere/changed-blocks.ts";
import { assertProperty } from "../../../support/property.ts";

const BLOCK = 4 * KIB;

describe("ChangedBlocks", () => {
  it("lists exactly the blocks that any area touches, whatever their order and overlap", async () => {
    const area = fc.record({ start: fc.nat(200 * BLOCK), length: fc.integer({ min: 1, max: 40 * BLOCK }) });
    await assertProperty(
      fc.property(fc.integer({ min: 1, max: 200 * BLOCK }), fc.array(area), (size, areas) => {
        const changed = new ChangedBlocks(size, 512);
        for (const { start, length } of areas) changed.add({ start, end: start + length });
        const expected = { true: [], false: [] };
        for (let start = 0; start < size; start += BLOCK) {
          const end = Math.min(size, start + BLOCK);
          const list = expected[areas.some((one) => one.start < start + BLOCK && start < one.start + one.length)];
          if (list.at(-1)?.end === start) list.at(-1).end = end;
          else list.push({ start, end });
        }
        assert.deepEqual({ true: [...changed.ranges()], false: [...changed.ranges(false)] }, expected);
        assert.equal(
          changed.length,
          expected.true.reduce((sum, { start, end }) => sum + end - start, 0),
        );
      }),
    );
  });

  it("uses larger blocks for a huge disk, or for an export that demands them", () => {
    for (const [size, alignment, block] of [
      [62 * TIB, 1, 1024 * KIB],
      [1024 * KIB, 64 * KIB, 64 * KIB],
    ]) {
      const changed = new ChangedBlocks(size, alignment);
      changed.add({ start: size - 1, end: size });
      assert.deepEqual([...changed.ranges()], [{ start: size - block, end: size }]);
    }
  });
});
