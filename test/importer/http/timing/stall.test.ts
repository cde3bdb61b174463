import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StallWatch } from "../../../../importer/http/timing/stall.ts";

describe("StallWatch", () => {
  it("aborts if no data arrives within the timeout", (context) => {
    context.mock.timers.enable({ apis: ["setTimeout"] });
    const watch = new StallWatch(20, undefined);
    watch.start();
    context.mock.timers.tick(19);
    assert.equal(watch.signal.aborted, false);
    context.mock.timers.tick(1);
    assert.deepEqual([watch.stalled, watch.signal.aborted], [true, true]);
  });

  it("does not abort while it is restarted in time, or after stop", (context) => {
    context.mock.timers.enable({ apis: ["setTimeout"] });
    const watch = new StallWatch(60, undefined);
    for (let i = 0; i < 6; i++) {
      watch.start();
      context.mock.timers.tick(59);
    }
    watch.stop();
    context.mock.timers.tick(100);
    assert.deepEqual([watch.stalled, watch.signal.aborted], [false, false]);
  });

  it("forwards an abort of the caller's signal without reporting a stall", () => {
    const outer = new AbortController();
    const watch = new StallWatch(1000, outer.signal);
    watch.start();
    outer.abort();
    assert.deepEqual([watch.stalled, watch.signal.aborted], [false, true]);
    assert.equal(new StallWatch(1000, outer.signal).signal.aborted, true);
  });
});
