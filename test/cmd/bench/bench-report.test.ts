import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { figuresOf, median, middleRun, spreadOf, type Run } from "../../../cmd/bench/bench-report.ts";

function run(seconds: number, more: Partial<Run> = {}): Run {
  const rest = { groupPeakBytes: null, bytesWritten: null, samples: [], own: null };
  return { seconds, cpuSeconds: seconds * 2, peakRssBytes: 1e6 * seconds, ...rest, ...more };
}

describe("median", () => {
  it("returns the middle value of unsorted input, or the mean of the middle two", () => {
    assert.equal(median([3, 1, 2]), 2);
    assert.equal(median([10, 9, 1, 2]), 5.5);
    assert.equal(median([7]), 7);
  });

  it("throws for an empty list", () => {
    assert.throws(() => median([]));
  });
});

describe("figuresOf", () => {
  it("gives median and range, rates at the median, and the ratio to the reference", () => {
    const figures = figuresOf([run(4), run(2), run(3)], [run(1), run(1.5, { own: { bytesRead: 6 } }), run(9)], {
      virtualSize: 60,
    });
    assert.deepEqual(figures?.seconds, { median: 3, min: 2, max: 4 });
    assert.deepEqual(figures?.cpuSeconds, spreadOf([4, 6, 8]));
    assert.deepEqual([figures?.sourceBytesPerSecond, figures?.virtualBytesPerSecond], [2, 20]);
    assert.equal(figures?.ratio, 2);
  });

  it("gives null for a figure that some run lacks, and for no runs", () => {
    const figures = figuresOf([run(1, { bytesWritten: 5 }), run(2)], [], { virtualSize: null });
    assert.equal(figures?.bytesWritten, null);
    assert.equal(figures?.sourceBytesPerSecond, null);
    assert.equal(figures?.ratio, null);
    assert.equal(figuresOf([], [run(1)], { virtualSize: 1 }), null);
  });
});

describe("middleRun", () => {
  it("returns the run with the median time, the faster one of an even count", () => {
    assert.equal(middleRun([run(5), run(1), run(2)])?.seconds, 2);
    assert.equal(middleRun([run(5), run(1)])?.seconds, 1);
    assert.equal(middleRun([]), undefined);
  });
});
