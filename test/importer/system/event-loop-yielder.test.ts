import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EventLoopYielder } from "../../../importer/system/event-loop-yielder.ts";

describe("EventLoopYielder", () => {
  it("lets the event loop run once in 50 ms", async (context) => {
    let now = 1000;
    context.mock.method(performance, "now", () => now);
    const turns = new EventLoopYielder();
    const callback = context.mock.fn();
    for (const round of [1, 2]) {
      setImmediate(callback);
      now += 49;
      assert.equal(turns.due(), undefined);
      now += 1;
      await turns.due();
      assert.equal(callback.mock.callCount(), round);
    }
  });
});
