import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { RangeSet } from "../../../importer/targets/range-set.ts";
import { assertProperty } from "../../support/property.ts";

describe("RangeSet", () => {
  it("has the runs of a bitmap after any additions and removals", async () => {
    const changes = fc.array(fc.tuple(fc.constantFrom("add", "remove"), fc.nat(30), fc.nat(8)), {
      maxLength: 30,
      size: "max",
    });
    const property = fc.property(changes, (list) => {
      const [set, bitmap] = [new RangeSet(), Array(40).fill("0")];
      for (const [change, start, length] of list) {
        const gaps = bitmap
          .join("")
          .slice(start, start + length)
          .matchAll(/0+/g);
        assert.deepEqual(
          [...set.gaps(start, start + length)],
          Array.from(gaps, (gap) => [start + gap.index, start + gap.index + gap[0].length]),
        );
        set[change](start, start + length);
        bitmap.fill(change === "add" ? "1" : "0", start, start + length);
      }
      const runs = Array.from(bitmap.join("").matchAll(/1+/g), (run) => [run.index, run.index + run[0].length]);
      assert.deepEqual([set.size, set.take(), set.size], [runs.length, runs, 0]);
    });
    await assertProperty(property, { seed: 1, numRuns: 2000 });
  });
});
