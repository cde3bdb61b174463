import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { mergeResults } from "../../bench/result-file.ts";
import { results, rowResult } from "../support/builders/bench-results.ts";

const [OLD, NEW] = [rowResult([1], [1]), rowResult([2], [2])];
const SAVED = results({ nbd: OLD, clone: OLD });
const RUN = results({ nbd: NEW });

describe("mergeResults", () => {
  it("replaces only the rows that were measured again", () => {
    assert.deepEqual(mergeResults(SAVED, RUN).rows, { nbd: NEW, clone: OLD });
  });

  it("never mixes revisions or setups", () => {
    for (const saved of [undefined, { ...SAVED, revision: "def" }, { ...SAVED, setup: { cores: "8" } }])
      assert.deepEqual(mergeResults(saved, RUN), RUN);
  });
});
