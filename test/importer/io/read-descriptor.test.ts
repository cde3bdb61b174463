import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { describe, it } from "node:test";
import { readSome } from "../../../importer/io/read-descriptor.ts";
import { canAlignBuffers } from "../../../importer/system/direct-io.ts";
import { isPageAligned, PAGE, pageAligned } from "../../../importer/system/page-aligned.ts";
import { requireKoffi } from "../../support/system/capabilities.ts";

describe("a direct read", { skip: requireKoffi() }, () => {
  const file = randomBytes(4 * PAGE);

  for (const [unaligned, start, length, position] of [
    ["nothing", 0, PAGE, PAGE],
    ["the memory", 1, PAGE, PAGE],
    ["the length", 0, PAGE + 1, PAGE],
    ["the position", 0, PAGE, PAGE + 1],
  ]) {
    it(`asks the kernel for whole pages if ${unaligned} is unaligned`, (t) => {
      const into = pageAligned(2 * PAGE).subarray(start, start + length);
      assert.ok(canAlignBuffers());
      // Some filesystems tolerate unaligned reads, so a real file would not show them.
      t.mock.method(fs, "readSync", (_, buffer, offset, count, at) => {
        assert.deepEqual([isPageAligned(buffer), offset, count % PAGE, at % PAGE], [true, 0, 0, 0]);
        assert.equal(buffer === into, unaligned === "nothing");
        return file.copy(buffer, 0, at, at + count);
      });
      assert.equal(readSome({ fd: -1, direct: true }, into, position), length);
      assert.deepEqual(into, file.subarray(position, position + length));
    });
  }
});
