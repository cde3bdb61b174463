import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { batchTests } from "./batches.ts";
import { testFiles } from "./test-files.ts";

it("batches run every file exactly once, and leave out those that measure their process", () =>
  withTemporaryFolder(async (folder) => {
    const files = testFiles([]);
    const planned = batchTests(files, folder);
    const members = planned.flatMap((file) =>
      file.startsWith(folder) ? readFileSync(file, "utf8").match(/(?<=describe\(")[^"]+/g) : [file],
    );
    assert.deepEqual([new Set(members), members.length], [new Set(files), files.length]);
    assert.ok(planned.length < files.length / 2);
    assert.ok(planned.includes("test/importer/api/long-lived.test.ts"));
  }));
