import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { conclusions, summariseSteps } from "../../../cmd/bench/throughput.ts";

const run = (seconds, bottleneck, bytes = 100e6) => ({
  own: { seconds, bottleneck, bytesRead: bytes, bytesWritten: 2 * bytes },
});
const textOf = (steps) => conclusions(summariseSteps(steps, [])).join("\n");

describe("a benchmark's throughput", () => {
  it("is that of the median run", () => {
    const { decode } = summariseSteps({ decode: [run(50), run(10), run(9)] }, []);
    assert.deepEqual(decode, { seconds: 10, readBytesPerSecond: 10e6, dataBytesPerSecond: 20e6 });
  });

  it("has the verdict of most runs of the last step", () => {
    const decode = [run(2, "cpu")];
    assert.match(textOf({ decode }), /^Decoding was limited by the CPU\.$/);
    assert.match(textOf({ decode, import: [run(9), run(9, "target"), run(9, "target")] }), /by the target:/);
    assert.equal(textOf({ import: [run(9, "cpu"), run(9, "target")] }), "The import had no single bottleneck.");
  });

  it("says what the target added if there is no single cause", () => {
    assert.match(textOf({ decode: [run(2)], import: [run(3.5)] }), /The target added 1.50 s to the 2.00 s of decoding/);
    assert.match(textOf({ decode: [run(2)], import: [run(1.9)] }), /The target added nothing/);
  });

  it("is called unreliable if a run waited for a core", () => {
    const using = (cores) => ({ own: { ...run(2, "cpu").own, cpuUse: { stage: "decode", cores } } });
    assert.match(textOf({ decode: [using("contended")] }), /kept the cores busy\.\nThe figures are unreliable/);
    assert.match(textOf({ decode: [using("all")] }), /clusters: use more or faster cores\.$/);
  });

  it("says that a small source measures start-up, unless it was slow", () => {
    assert.match(textOf({ decode: [run(0.02, undefined, 1e6)] }), /too short.*\n.*measure start-up/);
    for (const one of [run(5, "source", 1e6), run(0.5)]) assert.doesNotMatch(textOf({ decode: [one] }), /start-up/);
  });
});
