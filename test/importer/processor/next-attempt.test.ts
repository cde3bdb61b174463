/**
 * The restart policy.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { nextAttempt } from "../../../importer/processor/next-attempt.ts";

describe("nextAttempt", () => {
  it("tries each remedy once, and warns of an early change only when it gives up ranges", () => {
    const failure = { causes: ["mixed-versions", "ranges-unusable", "not-resumable"], isEarlyChange: true } as const;
    const history = [];
    for (let attempt = 0; attempt < 4; attempt++) history.push(nextAttempt(history, failure));
    assert.deepEqual(history, [
      { cause: "mixed-versions", isHarmless: true },
      { cause: "ranges-unusable", isHarmless: false },
      { cause: "not-resumable", isHarmless: false },
      undefined,
    ]);
  });
});
