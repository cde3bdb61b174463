import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it, type TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { TargetError } from "../../../importer/errors.ts";
import { openUnnamed } from "../../../importer/targets/temporary-file.ts";
import { EarlyFlush } from "../../../importer/targets/early-flush.ts";
import type { WriterSpec } from "../../../importer/targets/positioned-writer.ts";
import { WriteBehind, writeBehindSpec } from "../../../importer/targets/write-behind.ts";
import { fileWriter } from "../../support/drivers/job-files.ts";
import { memoryFolder } from "../../support/system/temporary-folder.ts";

const MIB = 1024 * 1024;

/** Flushes stay pending until the test calls their entry in `flushes`. */
function start(context: TestContext, overrides: Partial<WriterSpec> = {}) {
  context.mock.timers.enable({ apis: ["setInterval"] });
  const file = openUnnamed(memoryFolder());
  context.after(() => fs.closeSync(file));
  const flushes: fs.NoParamCallback[] = [];
  context.mock.method(fs, "fdatasync", (fd: number, done: fs.NoParamCallback) => {
    assert.equal(fd, file);
    flushes.push(done);
  });
  const writeBehind = writeBehindSpec(file, true);
  const behind = new WriteBehind(writeBehind);
  const failures: TargetError[] = [];
  const flush = new EarlyFlush({ ...fileWriter(file), writeBehind, ...overrides }, (error) => failures.push(error));
  /** Returns the number of flushes a second later. */
  const write = (length: number): number => {
    behind.wrote(0, length);
    context.mock.timers.tick(1000);
    return flushes.length;
  };
  return { flush, flushes, failures, write };
}

describe("EarlyFlush", () => {
  it("flushes after every 16 MiB, one flush at a time", (context) => {
    const { flushes, write } = start(context);
    assert.deepEqual([write(15 * MIB), write(MIB)], [0, 1]);
    flushes[0](null);
    assert.deepEqual([write(15 * MIB), write(MIB), write(64 * MIB)], [1, 2, 2]);
  });

  it("reports a failure to its callback and on close", async (context) => {
    const { flush, flushes, failures, write } = start(context);
    write(64 * MIB);
    flushes[0](Object.assign(new Error("bad file descriptor"), { code: "EBADF", errno: -9, syscall: "fdatasync" }));
    const seen = failures.map((error) => [error.code, error.context["errno"], error.message]);
    assert.deepEqual(seen, [["TARGET_IO", "EBADF", "cannot flush the target (EBADF)"]]);
    // The kernel reports a write-back error only once, so close must repeat it to prevent a commit.
    await assert.rejects(flush.close(), (error) => error === failures[0]);
  });

  it("does not flush after close", async (context) => {
    const { flush, write } = start(context);
    await flush.close();
    assert.equal(write(128 * MIB), 0);
  });

  it("closes only once a running flush has released the descriptor", async (context) => {
    const { flush, flushes, write } = start(context);
    write(64 * MIB);
    const closed = flush.close();
    assert.equal(await Promise.race([closed, nextTurn("pending")]), "pending");
    flushes[0](null);
    await closed;
  });

  it("does not flush without write-behind, as with O_DIRECT", (context) => {
    assert.equal(start(context, { writeBehind: undefined }).write(128 * MIB), 0);
  });
});
