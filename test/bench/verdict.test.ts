import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { chooseRows } from "../../bench/rows.ts";
import { judge } from "../../bench/verdict.ts";
import { contender, results, rowResult } from "../support/builders/bench-results.ts";

const USUAL = rowResult([2, 2, 2], [4, 4, 4]);
const HALVED = rowResult([4, 4, 4], [4, 4, 4]);
const BASELINE = results({ registry: USUAL });
const ROWS = chooseRows(["registry"]);

describe("judge", () => {
  for (const [title, registry, exitCode, ending] of [
    ["passes the same ratio", USUAL, 0, /2\.00 +2\.00 +ok$/m],
    ["passes a gain", rowResult([1, 1, 1], [4, 4, 4]), 0, /4\.00 +2\.00 +ok$/m],
    ["passes a day on which both are slow", rowResult([6, 6, 6], [12, 12, 12]), 0, /ok$/m],
    ["passes a loss within the noise", rowResult([2.45, 2.45, 2.45], [4, 4, 4]), 0, /ok$/m],
    ["passes disturbed rounds", rowResult([9, 2, 9], [4, 4, 4]), 0, /ok$/m],
    ["fails a loss beyond the noise", rowResult([2.55, 2.55, 2.55], [4, 4, 4]), 1, /SLOWER$/m],
    ["passes memory within the noise", { ...USUAL, decant: contender("decant", [2], 119e6) }, 0, /ok$/m],
    ["fails more memory", { ...USUAL, decant: contender("decant", [2], 121e6) }, 1, /MORE MEMORY$/m],
    ["fails a row without a result", undefined, 1, /FAILED$/m],
    ["does not compare other peers", { ...USUAL, peers: [contender("new", [1])] }, 3, /not compared$/m],
  ] as const) {
    it(title, () => {
      const found = judge(ROWS, results({ registry }), BASELINE);
      assert.match(found.report, ending);
      assert.equal(found.exitCode, exitCode);
    });
  }

  it("allows for the range of a scattered baseline", () => {
    const baseline = results({ registry: rowResult([2, 2, 2], [2.4, 4, 5]) });
    assert.equal(judge(ROWS, results({ registry: HALVED }), baseline).exitCode, 0);
    assert.equal(judge(ROWS, results({ registry: rowResult([5, 5, 5], [4, 4, 4]) }), baseline).exitCode, 1);
  });

  it("takes the ratio to the fastest peer", () => {
    const run = results({
      registry: { ...USUAL, peers: [8, 3, 5].map((seconds) => contender("peer", Array(3).fill(seconds))) },
    });
    assert.match(judge(ROWS, run, run).report, /registry +2\.00 +100 +1\.50/);
  });

  it("neither passes nor fails against another setup, and names the differences", () => {
    const run = { ...results({ registry: HALVED }), setup: { cores: "8", xz: "5.8" } };
    const { report, exitCode } = judge(ROWS, run, BASELINE);
    assert.match(report, /cores was 2, and is 8\n +xz was missing, and is 5\.8\n[^]*--save/);
    assert.equal(exitCode, 3);
  });

  it("does not pass without a baseline", () => {
    assert.equal(judge(ROWS, BASELINE, undefined).exitCode, 3);
  });

  it("still judges the other rows if the baseline lacks one", () => {
    const rows = chooseRows(["nbd", "registry"]);
    assert.equal(judge(rows, results({ nbd: USUAL, registry: USUAL }), BASELINE).exitCode, 3);
    assert.equal(judge(rows, results({ nbd: USUAL, registry: HALVED }), BASELINE).exitCode, 1);
  });
});
