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

  it("has no range and no legend for a single run", () => {
    const report = sampleReport();
    for (const { figures } of report.works.flatMap(({ entries }) => entries))
      if (figures !== null) figures.seconds = { median: 1, min: 1, max: 1 };
    const text = resultTable({ ...report, runs: 1 }, 120);
    assert.match(text, / seconds +ratio /);
    assert.doesNotMatch(text, /range|median/);
  });

  it("adds only one row to the answer if there is no peer", () => {
    const report = sampleReport();
    const [work] = report.works;
    const text = resultTable({ ...report, works: [{ ...work, entries: work.entries.slice(0, 1), leftOut: [] }] }, 80);
    assert.match(text, /\n\n +seconds +CPU s +peak MB +read MB\/s\ndecant.*, with start-up[ \d.]+\n$/);
  });

  it("names the source in each such row", () => {
    const report = sampleReport();
    const alone = { ...report.works[0], entries: report.works[0].entries.slice(0, 1), leftOut: [] };
    const works = ["generated sample, from a file", `${"/long".repeat(9)}/b.vmdk`].map((source) => ({
      ...alone,
      source,
    }));
    const [first, second] = resultTable({ ...report, works }, 80)
      .trimEnd()
      .split("\n")
      .slice(-2);
    assert.match(first, /^from a file, with start-up/);
    assert.match(second, /^….*\/b\.vmdk, with start-up/);
    assert.ok(second.length <= 80);
  });

  it("prints no control characters from source names", () => {
    assert.doesNotMatch(resultTable(sampleReport(), 80).replaceAll("\n", ""), /\p{Cc}/u);
  });
});
