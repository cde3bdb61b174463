import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Thread } from "../../../importer/system/threads/thread.ts";
import { stopWrites } from "../../../importer/targets/stop-writes.ts";

it("an abort waits for a pending write on any thread, and for the write that follows it", async () => {
  const thread = new Thread();
  const writes = [Promise.withResolvers(), Promise.withResolvers()];
  void thread.pendingWrites.track(writes[0].promise).then(() => thread.pendingWrites.track(writes[1].promise));
  let isStopped = false;
  const stopped = stopWrites({ kind: "file", thread }).then(() => (isStopped = true));
  for (const write of writes) {
    await nextTurn();
    await nextTurn();
    assert.equal(isStopped, false);
    write.resolve();
  }
  await stopped;
});
