import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ProgressScale } from "../../../importer/contract/progress-metric.ts";

describe("ProgressScale", () => {
  it("returns a percentage rounded down to two decimals", () => {
    const rows: readonly [done: number, total: number, percent: number][] = [
      [0, 100, 0],
      [1, 3, 33.33],
      [1, 1e9, 0],
      [2 ** 40 - 1, 2 ** 40, 99.99],
      [5, 5, 100],
      [6, 5, 100],
      [1, 0, 0],
    ];
    for (const [done, total, percent] of rows) assert.equal(new ProgressScale().update(done, total), percent);
  });

  it("never decreases, and keeps its value while the total is unknown", () => {
    const scale = new ProgressScale();
    const samples: readonly [done: number, total: number | undefined][] = [
      [50, 100],
      [10, 100],
      [99, undefined],
      [51, 100],
      [0, 0],
    ];
    assert.deepEqual(
      samples.map(([done, total]) => scale.update(done, total)),
      [50, 50, 50, 51, 51],
    );
  });
});
