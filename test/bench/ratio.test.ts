import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { bestRuns, measureWithRepeats, showRatio } from "../../bench/ratio.ts";
import { rowResult } from "../support/builders/bench-results.ts";

describe("measureWithRepeats", () => {
  for (const [title, ratios, count, shown] of [
    ["does not repeat a row whose rounds agree", [1, 1.1, 1.15, 9, 9], 3, "1.10"],
    ["outvotes one disturbed round", [3, 1, 1.1, 1.05, 1, 9, 9, 9], 5, "1.05"],
    ["gives up after five rounds, and shows the range", [1, 2, 3, 4, 5, 6, 7, 8, 9], 5, "2.00–4.00"],
  ]) {
    it(title, async () => {
      const measure = ({ rounds }) => Promise.resolve(rowResult(Array(rounds).fill(1), ratios.splice(0, rounds)));
      const result = await measureWithRepeats({ measure }, { rounds: 3 });
      assert.deepEqual([result.decant.runs.length, showRatio(result)], [count, shown]);
    });
  }
});

it("bestRuns compares the fastest runs, also of different rounds", () => {
  assert.equal(showRatio(bestRuns(rowResult([4, 1, 2], [2, 5, 9]))), "2.00");
});
