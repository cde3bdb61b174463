import assert from "node:assert/strict";
import path from "node:path";
import { describe, it } from "node:test";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { readBack } from "../../../importer/targets/target-reader.ts";
import { assertSame } from "../../suites/target.ts";
import { withFolder } from "../../support/system/loop-device.ts";
import { requireHoles } from "../../support/system/capabilities.ts";

const MIB = 1024 * 1024;

describe("readBack", () => {
  for (const kernelCalls of [true, false]) {
    it(`returns the whole disk in order (kernel calls: ${kernelCalls})`, { skip: requireHoles() }, async () => {
      await withFolder(async (folder) => {
        const target = openTarget(path.join(folder, "disk.raw"), { kernelCalls });
        const size = 9 * MIB + 77;
        const expected = Buffer.alloc(size);
        await target.begin(size);
        for (const [at, length] of [
          [3 * MIB + 5, 2 * MIB],
          [7 * MIB, 10],
        ] as const) {
          await target.writer.write(expected.subarray(at, at + length).fill(at % 251), at);
        }
        await target.resize(size);
        const seen = Buffer.alloc(size, 0xff);
        let offset = 0;
        let holes = 0;
        for await (const piece of readBack(target, size)) {
          assert.equal(piece.offset, offset);
          assert.ok(piece.length > 0);
          if (piece.bytes === undefined) holes += piece.length;
          seen.fill(0, offset, offset + piece.length);
          if (piece.bytes !== undefined) seen.set(piece.bytes, offset);
          offset += piece.length;
        }
        assert.equal(offset, size);
        assertSame(seen, expected);
        // Filesystems round data to blocks, and a last hole may be read.
        if (kernelCalls) assert.ok(holes >= 4 * MIB, `${holes} bytes of holes`);
        target.abort();
      });
    });
  }

  it("fails with TARGET_IO if the target is too short", async () => {
    await withFolder(async (folder) => {
      const target = openTarget(path.join(folder, "disk.raw"), { kernelCalls: false });
      await target.begin(MIB);
      await assert.rejects(Array.fromAsync(readBack(target, MIB + 1)), { code: "TARGET_IO" });
      target.abort();
    });
  });
});
