import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ReadQueue } from "../../../importer/io/read-queue.ts";

/** Runs three groups of ten reads in four lanes. `onRead` is called as a read ends. */
async function run(onRead, signal) {
  const queue = new ReadQueue(4, signal);
  const seen = { started: 0, pending: 0, mostPending: 0 };
  const read = async () => {
    const number = seen.started++;
    seen.mostPending = Math.max(seen.mostPending, ++seen.pending);
    await nextTurn();
    seen.pending--;
    onRead?.(number, seen.started);
  };
  const groups = [1, 2, 3].map(() => queue.run(Array(10).fill(0), read));
  const error = await Promise.all(groups).then(
    () => undefined,
    (failure) => failure.name,
  );
  return { ...seen, error };
}

describe("ReadQueue", () => {
  it("runs every read, and one at a time in each lane", async () => {
    assert.deepEqual(await run(), { started: 30, pending: 0, mostPending: 4, error: undefined });
  });

  it("starts no read after a failure, and waits for those that are pending", async () => {
    const seen = await run((number) => assert.notEqual(number, 0));
    assert.partialDeepStrictEqual(seen, { started: 4, pending: 0, error: "AssertionError" });
  });

  it("starts no read after an interrupt", async () => {
    const stop = new AbortController();
    assert.partialDeepStrictEqual(await run(() => stop.abort(), stop.signal), {
      started: 4,
      pending: 0,
      error: "Interrupted",
    });
  });
});
