import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { describe, it, type TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { TargetError } from "../../../importer/errors.ts";
import { Thread } from "../../../importer/system/threads/thread.ts";
import { openUnnamed } from "../../../importer/targets/temporary-file.ts";
import { Flusher } from "../../../importer/targets/flusher.ts";
import { fileSpec } from "../../support/drivers/job-files.ts";

const MIB = 1024 * 1024;

/** Flushes stay pending until the test calls their entry in `flushes`. */
function start(context: TestContext) {
  context.mock.timers.enable({ apis: ["setInterval"] });
  const file = openUnnamed(os.tmpdir());
  context.after(() => fs.closeSync(file));
  context.mock.method(fs, "fstatSync", () => ({ isBlockDevice: () => true }));
  const flushes: fs.NoParamCallback[] = [];
  context.mock.method(fs, "fdatasync", (fd: number, done: fs.NoParamCallback) => {
    assert.equal(fd, file);
    flushes.push(done);
  });
  const writer = { bytesSent: 0, call: () => undefined };
  const failures: TargetError[] = [];
  const flush = new Flusher({ writer, thread: new Thread() }, fileSpec(file));
  flush.start({ onError: (error) => failures.push(error) });
  /** Returns the number of flushes a second later. */
  const write = (length: number): number => {
    writer.bytesSent += length;
    context.mock.timers.tick(1000);
    return flushes.length;
  };
  return { flush, flushes, failures, write };
}

describe("early flushes", () => {
  it("flushes after every 16 MiB, one flush at a time", (context) => {
    const { flushes, write } = start(context);
    assert.deepEqual([write(15 * MIB), write(MIB)], [0, 1]);
    flushes[0](null);
    assert.deepEqual([write(15 * MIB), write(MIB), write(64 * MIB)], [1, 2, 2]);
  });

  it("reports a failure to its callback and at the last flush", async (context) => {
    const { flush, flushes, failures, write } = start(context);
    write(64 * MIB);
    flushes[0](Object.assign(new Error("bad file descriptor"), { code: "EBADF", errno: -9, syscall: "fdatasync" }));
    const seen = failures.map((error) => [error.code, error.context["errno"], error.message]);
    assert.deepEqual(seen, [["TARGET_IO", "EBADF", "cannot flush the target (EBADF)"]]);
    // The kernel reports a write-back error only once, so the last flush must repeat it to prevent a commit.
    await assert.rejects(flush.flush(), (error) => error === failures[0]);
  });

  it("does not flush after the last flush", async (context) => {
    const { flush, write } = start(context);
    await flush.flush();
    assert.equal(write(128 * MIB), 0);
  });

  it("flushes for the last time only once a running flush has released the descriptor", async (context) => {
    const { flush, flushes, write } = start(context);
    write(64 * MIB);
    const closed = flush.flush();
    assert.equal(await Promise.race([closed, nextTurn("pending")]), "pending");
    flushes[0](null);
    await closed;
  });
});
