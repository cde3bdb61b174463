import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { openNullTarget } from "../../../importer/targets/null.ts";
import { commit, withTarget } from "../../../importer/targets/owner.ts";

function fail(target, options = {}) {
  const owner = { signal: new AbortController().signal, ...options };
  return assert.rejects(
    withTarget(target, owner, () => Promise.reject(new Error("failed"))),
    /failed/,
  );
}

describe("after a failure, the owner of a target", () => {
  it("waits for a pending write on any thread, and for the write that follows it", async () => {
    let isAborted = false;
    const target = { ...openNullTarget(), abort: () => (isAborted = true) };
    const { pendingWrites } = target.thread;
    const writes = [Promise.withResolvers(), Promise.withResolvers()];
    void pendingWrites.track(writes[0].promise).then(() => pendingWrites.track(writes[1].promise));
    const failed = fail(target);
    for (const write of writes) {
      await nextTurn();
      await nextTurn();
      assert.equal(isAborted, false);
      write.resolve();
    }
    await failed;
    assert.equal(isAborted, true);
  });

  it("ends the thread, saves the progress, and only then aborts", async () => {
    const events = [];
    const target = { ...openNullTarget(), abort: () => events.push("abort") };
    const failed = fail(target, { expectedBytes: Infinity, beforeAbort: () => events.push("save") });
    const [worker] = await once(process, "worker");
    worker.on("exit", () => events.push("exit"));
    await failed;
    assert.deepEqual(events, ["exit", "save", "abort"]);
  });

  it("refuses the commit of a step that is still running", async () => {
    const target = openNullTarget();
    await fail(target);
    assert.throws(() => commit([target]), { name: "Interrupted" });
  });
});
