import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { barLine } from "../../../cmd/output/bar-line.ts";

const text = {
  phase: "Transfer",
  percent: "50.0 %",
  done: "1000 MiB of 1.95 GiB",
  rate: "1.11 MiB/s",
  eta: "15 min 01 s left",
};

describe("barLine", () => {
  it("shrinks the bar, then drops figures, and keeps the remaining time", () => {
    assert.deepEqual(
      [120, 80, 45, 30].map((columns) => barLine(text, 0.5, columns)),
      [
        "Transfer [===============---------------] 50.0 %  1000 MiB of 1.95 GiB  1.11 MiB/s  15 min 01 s left",
        "Transfer [=====----] 50.0 %  1000 MiB of 1.95 GiB  1.11 MiB/s  15 min 01 s left",
        "Transfer [====----] 50.0 %  15 min 01 s left",
        "50.0 %  15 min 01 s left",
      ],
    );
  });

  it("fits every width, also without a total and while reconnecting", () => {
    const reconnecting = { ...text, rate: "server unavailable, retrying", eta: "" };
    for (const one of [text, reconnecting, { ...text, percent: "", done: "5 MiB", eta: "" }]) {
      for (let columns = 1; columns < 130; columns++) assert.ok(barLine(one, 1, columns).length < columns);
    }
    assert.match(barLine(reconnecting, 0.5, 45), /retrying$/);
  });
});
