import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { it } from "node:test";
import { beat, PendingWrites } from "../../../../importer/system/threads/pending-writes.ts";

it("a pause lasts from one finished write to the next, and only while a write is pending", async (context) => {
  let now = 100_000;
  context.mock.method(performance, "now", () => now);
  const pending = new PendingWrites();
  const after = (ms) => {
    now += ms;
    return [pending.allPausesMs, pending.progress.waitingFor];
  };
  const writes = [Promise.withResolvers(), Promise.withResolvers()];
  const tracked = writes.map(({ promise }) => pending.track(promise));
  assert.deepEqual(after(29_000), [29_000, undefined]);
  assert.deepEqual(after(6000), [35_000, "the target for 35 s"]);
  writes[0].resolve();
  await tracked[0];
  assert.deepEqual(after(500), [35_000, undefined]);
  writes[1].resolve();
  await pending.settled();
  assert.deepEqual(after(60_000), [35_000, undefined]);
});

it("a pause counts if it ends in the middle of a job", async (context) => {
  let now = 100_000;
  context.mock.method(performance, "now", () => now);
  const [pending, job] = [new PendingWrites(), Promise.withResolvers()];
  const tracked = pending.track(job.promise);
  now += 40_000;
  beat(pending.heartbeat);
  job.resolve();
  await tracked;
  assert.deepEqual([pending.allPausesMs, pending.longestPauseMs], [40_000, 40_000]);
});

it("progress without a pending write ends no pause", (context) => {
  let now = 100_000;
  context.mock.method(performance, "now", () => now);
  const pending = new PendingWrites();
  for (; now < 200_000; now += 40_000) beat(pending.heartbeat);
  assert.deepEqual([pending.allPausesMs, pending.longestPauseMs], [0, 0]);
});
