import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Interrupted } from "../../../importer/errors.ts";
import { MAX_RANGES, ZeroRanges } from "../../../importer/targets/zero-ranges.ts";

/** Ranges count as cleared only once they are drained. */
function recorded({ startsZeroed = false, onClear = () => undefined } = {}) {
  const [inFlight, done] = [[], []];
  const zeros = new ZeroRanges({
    startsZeroed: () => startsZeroed,
    *clear(ranges) {
      for (const range of ranges) {
        inFlight.push(range.join("-"));
        onClear();
        yield ["written", range[1] - range[0]];
      }
    },
    ahead: () => (range) => [range].values(),
    drain: () => done.push(...inFlight.splice(0)),
  });
  return { zeros, inFlight, cleared: () => done.splice(0) };
}

describe("ZeroRanges", () => {
  it("merges ranges added in any order, leaves out data, and clears the rest once", async () => {
    const { zeros, cleared } = recorded();
    for (const offset of [40, 0, 50, 10]) zeros.add(offset, 10);
    zeros.remove(45, 5);
    await zeros.finish();
    await zeros.finish();
    assert.deepEqual(cleared(), ["0-20", "40-45", "50-60"]);
    assert.equal(zeros.writtenBytes, 35);
  });

  it("does nothing on a target that starts zeroed", async () => {
    const { zeros, cleared } = recorded({ startsZeroed: true });
    zeros.add(0, 10);
    await zeros.finish();
    assert.deepEqual(cleared(), []);
  });

  it("clears due ranges before a checkpoint, also those that an earlier call has taken", async () => {
    const { zeros, cleared } = recorded();
    for (const offset of [0, 20, 40]) zeros.add(offset, 10, offset > 0);
    const earlier = zeros.sync();
    await zeros.sync();
    assert.deepEqual(cleared(), ["20-30", "40-50"]);
    await earlier;
  });

  it("skips what was zeroed ahead for the base, but not for an overlay", async () => {
    const { zeros, cleared } = recorded();
    await zeros.ahead([0, 20]);
    zeros.add(10, 30);
    zeros.beginOverlay();
    zeros.add(5, 20);
    await zeros.sync();
    assert.deepEqual(cleared(), ["5-20"]);
    await zeros.finish();
    assert.deepEqual(cleared(), ["20-40"]);
  });

  for (const isDue of [false, true]) {
    it(`clears ${isDue ? "all of too many due" : "the shorter half of too many"} ranges before more data comes`, async () => {
      const { zeros, cleared } = recorded();
      for (let i = 0; i < MAX_RANGES; i++) {
        await zeros.settle();
        zeros.add(i * 4, 1 + (i % 2), isDue);
      }
      assert.deepEqual(cleared(), []);
      await zeros.settle();
      assert.equal(cleared().length, isDue ? MAX_RANGES : MAX_RANGES / 2);
      assert.equal(zeros.writtenBytes, (isDue ? 1.5 : 0.5) * MAX_RANGES);
      await zeros.finish();
      assert.equal(zeros.writtenBytes, 1.5 * MAX_RANGES);
    });
  }

  for (const cause of ["a signal", "closing"]) {
    it(`stops after the current step on ${cause}`, async () => {
      const stop = new AbortController();
      const { zeros, inFlight } = recorded({ onClear: () => (cause === "closing" ? zeros.close() : stop.abort()) });
      for (const offset of [0, 20]) zeros.add(offset, 10);
      await assert.rejects(zeros.finish(stop.signal), Interrupted);
      assert.deepEqual(inFlight, ["0-10"]);
    });
  }

  it("starts nothing once it is closed", async () => {
    const { zeros, inFlight } = recorded();
    zeros.add(0, 10, true);
    zeros.close();
    await assert.rejects(zeros.sync(), Interrupted);
    assert.deepEqual(inFlight, []);
  });
});
