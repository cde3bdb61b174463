import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { TargetError } from "../../../importer/errors.ts";
import { openUnnamed } from "../../../importer/io/temporary-file.ts";
import { EarlyFlush } from "../../../importer/targets/early-flush.ts";
import type { WriterSpec } from "../../../importer/targets/positioned-writer.ts";
import { WriteBehind, writeBehindSpec } from "../../../importer/targets/write-behind.ts";
import { fileWriter } from "../../support/drivers/job-files.ts";
import { memoryFolder } from "../../support/system/temporary-folder.ts";

const MIB = 1024 * 1024;

/** An invalid descriptor: flushing it fails, which makes a flush observable. */
const NO_FILE = 1_000_000;

function writerOf(fd?: number): { readonly spec: WriterSpec; readonly behind: WriteBehind } {
  const file = openUnnamed(memoryFolder());
  const writeBehind = writeBehindSpec(file, true);
  return { spec: { ...fileWriter(fd ?? file), writeBehind }, behind: new WriteBehind(writeBehind) };
}

describe("EarlyFlush", () => {
  it("flushes after 64 MiB, and reports a failure to its callback and on close", async () => {
    const { spec, behind } = writerOf(NO_FILE);
    const failures: TargetError[] = [];
    const flush = new EarlyFlush(spec, (error) => failures.push(error));
    behind.wrote(63 * MIB);
    await sleep(200);
    assert.equal(failures.length, 0);
    behind.wrote(MIB);
    while (failures.length === 0) await sleep(10);
    // The kernel reports a write-back error only once, so close must repeat it to prevent a commit.
    await assert.rejects(flush.close(), (error) => error === failures[0]);
    const seen = failures.map(({ code, context, message }) => [code, context["errno"], message]);
    assert.deepEqual(seen, [["TARGET_IO", "EBADF", "cannot flush the target (EBADF)"]]);
  });

  it("does not flush after close", async () => {
    const { spec, behind } = writerOf(NO_FILE);
    const flush = new EarlyFlush(spec, () => assert.fail("a flush after close"));
    await flush.close();
    behind.wrote(128 * MIB);
    await sleep(200);
  });

  it("does not use the descriptor after close resolves", async () => {
    const { spec, behind } = writerOf();
    const flush = new EarlyFlush(spec, assert.fail);
    behind.wrote(64 * MIB);
    await sleep(100);
    await flush.close();
    fs.closeSync(spec.fd);
    await sleep(100);
  });

  it("does not flush without write-behind, as with O_DIRECT", async () => {
    const { spec } = writerOf(NO_FILE);
    const flush = new EarlyFlush({ ...spec, writeBehind: undefined }, assert.fail);
    await sleep(150);
    await flush.close();
  });
});
