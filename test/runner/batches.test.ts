import assert from "node:assert/strict";
import { it } from "node:test";
import { batchesOf } from "./batches.ts";
import { testFiles } from "./test-files.ts";

it("batches have every file exactly once, and isolate those that measure their process", () => {
  const files = testFiles(["--tier=fast", "--tier=integration"]);
  const batches = batchesOf(files);
  assert.deepEqual(batches.flat().sort(), files);
  assert.ok(batches.length < files.length / 2);
  assert.ok(batches.map(String).includes("test/importer/api/long-lived.test.ts"));
});
