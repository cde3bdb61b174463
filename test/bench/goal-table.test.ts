import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { goalTable, limitTable } from "../../bench/goal-table.ts";
import type { Verdict } from "../../bench/verdict.ts";
import { golden } from "../support/golden.ts";

const WHOLE: Verdict = {
  row: "zlib.qcow2 local",
  line: "qemu-img -W -m 16",
  goal: { ratio: 2.5 },
  seconds: 0.804,
  ratio: 2.534,
  bestRatio: 2.41,
  held: true,
  cpu: { value: 0.911, atMost: 1, held: true },
  memory: { value: 98.4e6, atMost: 150e6, held: true },
  portableRatio: 1.42,
  fastestPeer: { name: "qemu-img -W -m 16", ratio: 2.534 },
  limits: [{ name: "disk alone: cp", seconds: 0.402 }],
  troubles: [],
  load: 0.4,
};
const MISSED: Verdict = {
  ...WHOLE,
  row: "plain.qcow2 http 20 ms",
  line: "nbdkit + qemu-img",
  goal: { ratio: 5 },
  ratio: 4.987,
  held: false,
  cpu: { value: 1.6, atMost: 1.5, held: false },
  portableRatio: null,
  fastestPeer: { name: "nbdkit + qemu-img -W -m 16", ratio: 0.98 },
  limits: [],
};
const FAILED: Verdict = {
  ...MISSED,
  row: "empty-15t.qcow2 local",
  line: "qemu-img -W -m 16",
  goal: { seconds: 1 },
  seconds: null,
  ratio: null,
  bestRatio: null,
  cpu: { value: null, atMost: 1, held: null },
  memory: { value: null, atMost: 150e6, held: null },
  fastestPeer: null,
  limits: [{ name: "disk alone: cp", seconds: 0.1 }],
  troubles: ["decant, 2 threads: failed, status 1"],
};
const START_UP = { seconds: 0.0712, ratio: { value: 2.4, atMost: 2.5, held: true }, starts: 20 };

describe("goalTable", () => {
  it("matches the golden table of held, missed and failed goals", () => {
    const text = [goalTable([WHOLE, MISSED, FAILED], START_UP, 100), limitTable([WHOLE, MISSED, FAILED])].join("\n");
    assert.equal(
      text,
      golden("bench/goals.txt", () => text),
    );
  });

  it("prints only the start-up goal when there are no workloads", () => {
    assert.equal(
      goalTable([], START_UP, 80),
      "the sample image: 71 ms, median of 20, 2.40 times node -e 0; goal <= 2.5: held\n\n1 of 1 goals held\n",
    );
  });
});

describe("goalTable on a busy machine", () => {
  it("warns that other work used the cores", () => {
    assert.match(goalTable([WHOLE, { ...WHOLE, load: 12.34 }], START_UP, 80), /other work used up to 12\.3 cores/);
    assert.doesNotMatch(goalTable([WHOLE], START_UP, 80), /unreliable/);
  });
});

describe("limitTable", () => {
  it("is empty when no limit was measured", () => {
    assert.equal(limitTable([MISSED]), "");
  });
});
