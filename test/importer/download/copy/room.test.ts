import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { GIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { Room } from "../../../../importer/download/copy/room.ts";

describe("Room", () => {
  for (const [what, free, callMs, calls] of [
    ["roomy storage", 100 * GIB, 0, 6],
    ["tight storage", 100 * MIB, 0, 201],
    ["a tight network share", 100 * MIB, 50, 10],
  ] as const) {
    it(`asks ${what} ${calls} times in ten seconds, and before an allocation`, async (context) => {
      let now = 0;
      context.mock.method(performance, "now", () => now);
      const statfs = context.mock.method(fs, "statfsSync", () => {
        now += callMs;
        return { blocks: 1, bavail: free, bsize: 1 };
      });
      context.mock.method(fs.promises, "statfs", statfs);
      const room = new Room(import.meta.filename);
      for (; now < 10_000; now += 50) assert.equal(await room.shortage(0, 0), undefined);
      assert.equal(statfs.mock.callCount(), calls);
      await room.shortage(0, 0);
      assert.equal(await room.shortage(0, free), "space");
    });
  }

  it("asks paused storage only once", (context) => {
    const { mock } = context.mock.method(fs.promises, "statfs", () => Promise.withResolvers().promise);
    const room = new Room(import.meta.filename);
    for (let check = 0; check < 3; check++) void room.shortage(0, 0);
    assert.equal(mock.callCount(), 1);
  });
});
