import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { readAhead, READS_AHEAD } from "../../../importer/io/read-ahead.ts";

const jobs = Array.from({ length: 20 }, (_, offset) => ({ input: { kind: "file", offset, length: 100_000 * offset } }));

/** Writes to the buffer at once, and answers out of order. */
function slowFile(failingOffset) {
  const file = {
    running: 0,
    most: 0,
    async readAt(into, offset) {
      file.most = Math.max(file.most, ++file.running);
      into.fill(offset);
      for (let turn = 0; turn < (offset === failingOffset ? 0 : 9 - (offset % 4)); turn++) await nextTurn();
      file.running--;
      if (offset === failingOffset) throw new Error("bad sector");
      return into.length;
    },
  };
  return file;
}

describe("readAhead", () => {
  it("yields each job with its own bytes while the next ones are read", async () => {
    const file = slowFile();
    let count = 0;
    for await (const {
      request: { input },
      bytes,
    } of readAhead(jobs, file)) {
      await nextTurn();
      assert.ok(Buffer.alloc(input.length, count++).equals(bytes));
    }
    assert.deepEqual([count, file.most], [jobs.length, READS_AHEAD]);
  });

  it("throws a read's error in its turn, once no read is running", async () => {
    const [file, offsets] = [slowFile(3), []];
    await assert.rejects(async () => {
      for await (const {
        request: { input },
      } of readAhead(jobs, file))
        offsets.push(input.offset);
    }, /bad sector/);
    assert.deepEqual([offsets, file.running], [[0, 1, 2], 0]);
  });
});
