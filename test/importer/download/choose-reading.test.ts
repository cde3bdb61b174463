import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { chooseReading } from "../../../importer/download/choose-reading.ts";

describe("chooseReading", () => {
  const copies = ["none", "allowed", "saved", "needed"];
  for (const [facts, expected] of [
    [{ ranges: "preferred" }, "ranges ranges copy copy"],
    [{ ranges: "preferred", reliesOnRanges: true }, "ranges ranges ranges copy"],
    [{ ranges: "preferred", reliesOnRanges: true, needsOrder: true }, "stream copy copy copy"],
    [{ ranges: "possible" }, "stream copy copy copy"],
    [{ ranges: "possible", reliesOnRanges: true }, "ranges ranges ranges copy"],
    [{ ranges: "unusable", reliesOnRanges: true }, "stream copy copy copy"],
  ] as const) {
    it(JSON.stringify(facts), () => {
      assert.equal(copies.map((copy) => chooseReading({ ...facts, copy })).join(" "), expected);
    });
  }
});
