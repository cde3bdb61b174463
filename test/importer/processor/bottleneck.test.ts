import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { bottleneckOf, isOnePause } from "../../../importer/processor/bottleneck.ts";

const KEYS = ["wallMs", "cpuMs", "busiestThreadMs", "unwrapMs", "sourceMs", "targetMs", "flushMs", "throttledMs"];
const timesOf = (figures) => Object.fromEntries(KEYS.map((key, at) => [key, figures[at] ?? 0]));

/** From real runs on two cores. The last column is the CPU quota. */
const RECORDED = [
  ["a server at 10 MB/s", "source", [7882, 1789, 928, 36, 6973, 1, 0]],
  ["a slow server under a CPU limit", "source", [3478, 364, 524, 9, 2840, 279, 194], 0.75],
  ["a slow pipe", "source", [2967, 342, 313, 15, 2806, 1, 0]],
  ["a slow local device", "source", [8166, 337, 142, 0, 8045, 0, 0]],
  ["--limit-rate", "source", [2732, 1376, 985, 0, 2275, 1, 0]],
  ["one xz block", "cpu", [8026, 8001, 7970, 7668, 0, 0, 0]],
  ["one xz block on a busy machine, below its limit", "cpu", [15030, 9492, 14300, 13800, 129, 785, 373], 1.5],
  ["compressed output", "cpu", [4342, 7195, 4080, 0, 38, 382, 77]],
  ["HTTPS at 100m", "cpu-limit", [8303, 827, 8300, 0, 0, 1, 0], 0.1],
  ["a compressed qcow2 at 250m", "cpu-limit", [5457, 1218, 4824, 0, 0, 1295, 659], 0.25],
  ["a volume at 25 MB/s", "target", [8779, 1481, 1332, 0, 1083, 6900, 716]],
  ["direct writes to a slow volume under a CPU limit", "target", [9045, 1464, 3429, 0, 13, 7107, 90], 0.75],
  ["a stream to a slow volume", "target", [8739, 1530, 1285, 795, 220, 7845, 3960]],
] as const;

const CONSTRUCTED = [
  ["a run of under half a second", undefined, [490, 50, 50, 0, 480, 0, 0]],
  ["a source and a target that are equally slow", undefined, [9000, 900, 900, 0, 7000, 6500, 0]],
  ["a wait that the CPU nearly matches", undefined, [9000, 7000, 7000, 0, 7500, 0, 0]],
  ["time that no stage explains", undefined, [9000, 500, 500, 0, 3000, 100, 0]],
  ["a starved process that cannot reach its limit", undefined, [9000, 1000, 8900, 0, 6000, 0, 0], 0.75],
  ["a long flush after a busy copy", "target", [9000, 4000, 2000, 0, 0, 7500, 7000]],
  ["a short flush after a busy copy", "cpu", [9000, 13000, 6800, 0, 0, 3000, 2000]],
  ["a limit of more than one core that is used up", "cpu-limit", [9000, 13400, 8900, 0, 0, 0, 0], 1.5],
  ["a limit that three conversions use up", "cpu-limit", [9000, 3000, 8900, 8000, 0, 0, 0, 8800], 1],
  ["a shared limit that is used up at times", undefined, [9000, 6000, 8900, 8000, 0, 0, 0, 4000], 1],
  ["a slow source beside a throttled neighbour", "source", [9000, 300, 900, 0, 8000, 0, 0, 8800], 1],
  ["a decoder without the kernel's thread statistics", "cpu", [9000, 8900, 0, 8500, 0, 0, 0]],
] as const;

describe("bottleneckOf", () => {
  for (const [name, expected, figures, quota] of [...RECORDED, ...CONSTRUCTED]) {
    it(`gives ${expected ?? "no verdict"} for ${name}`, () => {
      assert.equal(bottleneckOf(timesOf(figures), { cores: 2, totalCores: 2, cpuQuota: quota }), expected);
    });
  }

  it("gives no verdict if connecting or failed attempts took most of the time", () => {
    assert.equal(bottleneckOf(timesOf(RECORDED[0][2]), { cores: 2 }, 30_000), undefined);
  });
});

for (const [title, pauseMs, flushMs, targetMs, expected] of [
  ["a write that waited for most of the time is a pause", 9000, 100, 10_000, true],
  ["many slow writes are no pause", 3000, 100, 60_000, false],
  ["a last flush of seconds is no pause", 9000, 8999.6, 10_000, false],
  ["a last flush of minutes is a pause", 120_000, 120_001, 125_000, true],
])
  it(title, () => assert.equal(isOnePause(pauseMs, { flushMs, targetMs }), expected));
