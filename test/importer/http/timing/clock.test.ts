import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { systemClock } from "../../../../importer/http/timing/clock.ts";

describe("systemClock", () => {
  it("delays for the given time", async (context) => {
    const { timers } = context.mock;
    timers.enable({ apis: ["setTimeout", "Date"] });
    // Named imports of node:timers/promises do not see the mock otherwise.
    syncBuiltinESMExports();
    context.after(() => {
      timers.reset();
      syncBuiltinESMExports();
    });
    const ended = systemClock.delay(60_000, new AbortController().signal).then(() => systemClock.now());
    timers.tick(59_999);
    assert.equal(await Promise.race([ended, nextTurn("pending")]), "pending");
    timers.tick(1);
    assert.equal(await Promise.race([ended, nextTurn("pending")]), 60_000);
  });

  it("rejects a delay on abort", async () => {
    const abort = new AbortController();
    const delay = systemClock.delay(60_000, abort.signal);
    abort.abort();
    await assert.rejects(delay, { name: "AbortError" });
  });

  it("gives random numbers below 1", () => {
    assert.ok(systemClock.random() < 1);
  });
});
