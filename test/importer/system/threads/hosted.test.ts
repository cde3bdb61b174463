/** With a real worker thread. Also covers thread.ts. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it, mock } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { Hosted } from "../../../../importer/system/threads/hosted.ts";
import { PendingWrites } from "../../../../importer/system/threads/pending-writes.ts";
import { runCalls } from "../../../../importer/system/threads/request.ts";
import { Thread } from "../../../../importer/system/threads/thread.ts";
import { WriterHandle } from "../../../../importer/targets/writer/writer-handle.ts";
import { fileSpec, withStored } from "../../../support/drivers/job-files.ts";

function test(title, body) {
  void it(title, () =>
    withStored(new Uint8Array(0), async ({ spec: { fd } }) => {
      const thread = new Thread();
      await using holding = new AsyncDisposableStack();
      holding.use(thread.keepAlive());
      thread.start();
      const storage = new WriterHandle(thread, fileSpec(fd));
      await body(storage, () => fs.readFileSync(`/proc/self/fd/${fd}`, "latin1"), holding);
    }),
  );
}

describe("a hosted object", () => {
  test("writes in order, from copies, and before its thread ends", async (storage, content, holding) => {
    const bytes = Buffer.from(new SharedArrayBuffer(2));
    for (const [offset, fill] of ["a", "b", "c"].entries()) await storage.write(bytes.fill(fill), offset);
    assert.throws(() => storage.requireDone(), /still pending/);
    void storage.call("drain");
    await holding.disposeAsync();
    storage.requireDone();
    assert.equal(content(), "abcc");
  });

  test("fails a flush and a commit for a queued write that fails late", async (storage) => {
    storage.spec = { storage: fileSpec(1_000_000) };
    await storage.write(Buffer.from("a"), 0);
    await assert.rejects(storage.call("flush"), /cannot write 1 bytes/);
    assert.throws(() => storage.requireDone(), /cannot write 1 bytes/);
  });

  test("sends small writes and zeros of any length in few messages", async (storage, content) => {
    const { mock: sent } = mock.method(storage.thread, "run");
    const expected = Buffer.alloc(MIB);
    for (let n = 0; n < 1000; n++) {
      const [start, end] = [n * 1000, n * 1000 + 1000 + ((n * 7919) % 4096)];
      const bytes = expected.subarray(start, end).fill(n % 5);
      await (n % 5 === 0 ? Array.fromAsync(storage.writeZeros([start, end])) : storage.write(bytes, start));
    }
    await storage.call("resize", MIB);
    assert.ok(content() === expected.toString("latin1"));
    assert.equal(sent.callCount(), 7);
  });

  test("queues at most 2 MiB", async (storage) => {
    for (let count = 0; count < 8; count++) {
      await storage.write(Buffer.alloc(MIB), 0);
      assert.ok(storage.pendingCalls <= 2);
    }
  });

  test("makes none of the writes that are waiting when it is closed, and no later one", async (storage, content) => {
    await storage.write(Buffer.alloc(MIB, "a"), 0);
    await storage.write(Buffer.from("c"), 0);
    const closed = storage.close();
    await assert.rejects(storage.write(Buffer.from("b"), 0), { name: "Interrupted" });
    await closed;
    assert.throws(() => storage.requireDone(), { name: "Interrupted" });
    assert.equal(content(), "");
  });

  test("fails its calls if its thread ends", async (storage) => {
    await storage.thread.end();
    await assert.rejects(storage.call("flush"), /thread has ended/);
    await storage.close();
  });

  it("stays on the main thread if its first call ran there", async () => {
    const thread = new Thread();
    await using _ = thread.keepAlive();
    const counter = new Hosted(thread, "members", undefined, () => [1, 2].values());
    await counter.call("next");
    thread.start();
    assert.equal((await counter.call("next")).value, 2);
  });
});

describe("a batch of calls", () => {
  it("reports progress after each call, and ends after the one during which it is stopped", async (context) => {
    let now = 0;
    context.mock.method(performance, "now", () => now);
    const [pending, stopped] = [new PendingWrites(), new Int32Array(1)];
    const slow = { write: () => (stopped[0] = Number((now += 500) === 5000)) };
    using _ = pending.begin();
    const running = runCalls(
      slow,
      Array.from({ length: 100 }, () => ["write"]),
      { heartbeat: pending.heartbeat, stopped },
    );
    await assert.rejects(running, { name: "Interrupted" });
    assert.deepEqual([now, pending.longestPauseMs], [5000, 0]);
  });

  it("counts as a pending write on the main thread too", async (context) => {
    let now = 0;
    context.mock.method(performance, "now", () => now);
    const thread = new Thread();
    await thread.run({ objectId: 0 }, () => (now += 4000));
    now += 9000;
    await thread.run({ objectId: 0 }, () => undefined);
    assert.equal(thread.pendingWrites.allPausesMs, 4000);
  });
});
