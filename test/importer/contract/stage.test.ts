import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { followsStage, knownStage, MAX_CHECKPOINT_LENGTH } from "../../../importer/contract/stage.ts";

describe("a stage", () => {
  it("is read from JSON without unknown keys", () => {
    assert.deepEqual(knownStage({ checkpoint: "a", size: 0, other: 1 }), { checkpoint: "a", size: 0 });
    const full = { checkpoint: "a".repeat(MAX_CHECKPOINT_LENGTH), changeId: "52 de/4", size: 512 };
    assert.deepEqual(knownStage(full), full);
  });

  it("is not read from malformed JSON", () => {
    const good = { checkpoint: "a", size: 1 };
    const long = "a".repeat(MAX_CHECKPOINT_LENGTH + 1);
    const changes = [{ checkpoint: "" }, { checkpoint: long }, { changeId: 1 }, { size: -1 }, { size: "1" }];
    for (const value of [null, "a", {}, ...changes.map((change) => ({ ...good, ...change }))])
      assert.equal(knownStage(value), undefined);
  });

  it("is followed by a delta since its checkpoint or its change ID", () => {
    const last = { checkpoint: "snapshot-1", changeId: "52 de/4", size: 1 };
    const answers = ["snapshot-1", "52 de/4", "52 de/3", ""].map((previous) => followsStage(previous, last));
    assert.deepEqual(answers, [true, true, false, false]);
  });
});
