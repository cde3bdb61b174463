import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fullTable, sizingTable, speedTable } from "../../bench/docs/tables.ts";
import { chooseRows } from "../../bench/rows.ts";
import { results, rowResult } from "../support/builders/bench-results.ts";

/** One gigabit in 2 seconds, with 4 seconds of CPU time. */
const IMPORT = { ...rowResult([2], [2]), sourceBytes: 125e6 };

describe("the manual's tables", () => {
  it("size a worker by its measured time and CPU time, without start-up", () => {
    const table = sizingTable({ "long-pod-zlib": IMPORT, "pod-empty": rowResult([1], [1]) });
    assert.match(table, /Compressed qcow2 +\| +1,000 \| +500 \|/);
  });

  it("show the range of a scattered row", () => {
    const run = results({ nbd: rowResult([1, 1, 1], [2.15, 1.54, 1.2]), ova: rowResult([1, 1, 1], [1.4, 1.2, 1.3]) });
    assert.match(speedTable(run, chooseRows(["nbd", "ova"])), / 1\.20–2\.15 \|.*\n.* 1\.30 \|.*$/);
  });

  it("show the extents of both files", () => {
    const timings = (extents) => ({ name: "tool", runs: [{ seconds: 1, extents }] });
    const run = results({ "used-xfs": { decant: timings(3), peers: [timings(40)] } });
    assert.match(fullTable(run, chooseRows(["used-xfs"])), /`used-xfs`.* 3, 40 \|$/);
  });

  it("say so if a row was not measured", () => {
    assert.match(speedTable(results({}), chooseRows(["nbd"])), /NBD server \| not measured \|( +\|){4}$/);
  });
});
