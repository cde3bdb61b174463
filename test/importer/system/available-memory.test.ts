import assert from "node:assert/strict";
import os from "node:os";
import { test } from "node:test";
import { availableMemory } from "../../../importer/system/available-memory.ts";
import { cgroupFiles } from "../../support/system/cgroup-files.ts";

const CASES = [
  ["a v1 container's limit", "4:memory:/kubepods/c1", { "memory/memory.limit_in_bytes": 6e8 }, 6e8],
  [
    "the machine's under v1 without a limit",
    "4:memory:/",
    { "memory/memory.limit_in_bytes": "9223372036854771712" },
    2e9,
  ],
  ["the limit of a v2 parent", "0::/a/b", { "a/memory.max": 5e8, "a/b/memory.max": "max" }, 5e8],
  ["the limit at which v2 throttles", "0::/", { "memory.max": 5e8, "memory.high": 4e8 }, 4e8],
  ["the machine's if the limit is higher", "0::/", { "memory.max": 8e9 }, 2e9],
];

for (const [name, groups, files, expected] of CASES) {
  test(`the available memory is ${name}`, ({ mock }) => {
    mock.method(os, "freemem", () => 2e9);
    using root = cgroupFiles(groups, files);
    assert.equal(availableMemory(root.path), expected);
  });
}
