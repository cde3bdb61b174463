import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { batchTests } from "./batches.ts";
import { testFiles } from "./test-files.ts";

it("batches run every file exactly once, and isolate those that measure their process", () =>
  withTemporaryFolder(async (folder) => {
    const files = testFiles([]);
    const planned = batchTests(files, folder);
    const batches = planned.map((file) => JSON.parse(/runBatch\((.*)\)/.exec(readFileSync(file, "utf8"))[1]));
    const members = batches.flat();
    assert.deepEqual([new Set(members), members.length], [new Set(files), files.length]);
    assert.ok(planned.length < files.length / 2);
    assert.ok(batches.map(String).includes("test/importer/api/long-lived.test.ts"));
  }));
