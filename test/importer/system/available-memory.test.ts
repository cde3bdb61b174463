import assert from "node:assert/strict";
import fs from "node:fs";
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
] as const;

for (const [name, groups, files, expected] of CASES) {
  test(`the available memory is ${name}`, ({ mock }) => {
    mock.method(os, "freemem", () => 2e9);
    using root = cgroupFiles(groups, files);
    assert.equal(availableMemory(root.path), expected);
  });
}

test("the available memory is what ulimit -v or -d leaves", ({ mock }) => {
  mock.method(os, "freemem", () => 2e9);
  using root = cgroupFiles("", {});
  fs.writeFileSync(`${root.path}/proc/self/status`, "VmSize:\t 1000000 kB\nVmData:\t  100000 kB\n");
  for (const [data, space, expected] of [
    ["unlimited", 1524e6, 5e8],
    [402.4e6, "unlimited", 3e8],
    ["unlimited", "unlimited", 2e9],
  ]) {
    const limits = `Max data size   ${data}   unlimited   bytes\nMax address space   ${space}   unlimited   bytes\n`;
    fs.writeFileSync(`${root.path}/proc/self/limits`, limits);
    assert.equal(availableMemory(root.path), expected);
  }
});
