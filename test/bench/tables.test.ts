import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { cpuLimitFor, slowerRows, speedTable } from "../../bench/docs/tables.ts";
import { chooseRows } from "../../bench/rows.ts";
import { results, rowResult } from "../support/builders/bench-results.ts";

/** One gigabit in 2 seconds, with 4 seconds of CPU time. */
const IMPORT = { ...rowResult([2], [2]), sourceBytes: 125e6 };

describe("the manual's tables", () => {
  it("size a worker by its CPU time for each byte", () => {
    assert.equal(cpuLimitFor(100, IMPORT, 1), "`400m`");
    assert.equal(cpuLimitFor(1000, IMPORT, 8), "`4000m`");
  });

  it("promise no rate that the threads cannot reach", () => {
    assert.equal(cpuLimitFor(1000, IMPORT, 1), "`2000m`, for only 500 Mbit/s");
    assert.equal(cpuLimitFor(10_000, IMPORT, 8), "`8000m`, for only 2000 Mbit/s");
  });

  it("list every loss, the largest first", () => {
    const run = results({ nbd: rowResult([10], [9]), clone: IMPORT, upload: rowResult([2], [1]) });
    assert.deepEqual(slowerRows(run), chooseRows(["upload", "nbd"]));
  });

  it("say so if a row was not measured", () => {
    assert.match(speedTable(results({}), chooseRows(["nbd"])), /NBD server \| not measured \| +\| +\|$/);
  });
});
