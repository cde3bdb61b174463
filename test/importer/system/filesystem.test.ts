import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { filesystemAt } from "../../../importer/system/filesystem.ts";

it("counts space in fragments, not in the preferred size of a write", (context) => {
  const shared = { type: 1, bsize: 2 ** 20, frsize: 4096, blocks: 30, bfree: 20, bavail: 10, files: 0, ffree: 0 };
  context.mock.method(fs, "statfsSync", () => shared);
  assert.deepEqual(filesystemAt("."), { kind: "other", free: 40_960, total: 122_880, freeInodes: Infinity });
});
