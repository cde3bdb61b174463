import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { resultTable } from "../../../cmd/bench/result-table.ts";
import { sampleReport } from "../../support/builders/bench-report.ts";
import { golden } from "../../support/golden.ts";

describe("resultTable", () => {
  for (const columns of [80, 120]) {
    it(`fits a terminal of ${columns} columns`, () => {
      const text = resultTable(sampleReport(), columns);
      assert.equal(
        text,
        golden(`cmd/bench-${columns}.txt`, () => text),
      );
      const tooLong = text.split("\n").filter((line) => line.length > columns);
      assert.deepEqual(tooLong, []);
    });
  }

  it("adds only one row to the answer if there is no peer", () => {
    const report = sampleReport();
    const [work] = report.works;
    const text = resultTable({ ...report, works: [{ ...work, entries: work.entries.slice(0, 1), leftOut: [] }] }, 80);
    assert.match(text, /\n\n +seconds +CPU s +peak MB +read MB\/s\ndecant.*, with start-up[ \d.]+\n$/);
  });

  it("prints no control characters from source names", () => {
    assert.doesNotMatch(resultTable(sampleReport(), 80).replaceAll("\n", ""), /\p{Cc}/u);
  });
});
