import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stagesText } from "../../../cmd/output/stages.ts";

const STAGES = {
  sourceWaitMs: 50,
  readMs: 200,
  unwrapMs: 70,
  decodeMs: 300,
  zeroSearchMs: 1,
  writeMs: 400,
  flushMs: 80,
};

describe("stagesText", () => {
  it("separates working from waiting, and omits stages that took no measurable time", () => {
    const text = "worked: read 0.20 s, unwrap 0.07 s, decode 0.30 s, write 0.40 s; waited: source 0.05 s, flush 0.08 s";
    assert.equal(stagesText(STAGES), text);
  });
});
