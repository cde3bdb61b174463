import assert from "node:assert/strict";
import { it } from "node:test";
import { timeLeft } from "../../../importer/contract/time-left.ts";
import { ZeroRanges } from "../../../importer/targets/zero-ranges.ts";

it("does not apply a download's rate to the holes of a slow device", async () => {
  const zeros = new ZeroRanges({ startsZeroed: () => false, isSlow: () => true });
  await zeros.expect(1e9);
  assert.deepEqual(timeLeft(zeros.addTo({ done: 100, total: 300 }), 10), { text: "over 20 s left" });
  assert.equal(timeLeft(zeros.addTo({ done: 300, total: 300 }), 10), undefined);
});
