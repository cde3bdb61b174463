import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { test } from "node:test";
import { readMachine } from "../../../../importer/system/machine/machine.ts";
import { cgroupFiles } from "../../../support/system/cgroup-files.ts";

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
  [
    "what a v2 parent's anonymous and shared memory leave",
    "0::/a/b",
    { "a/memory.max": 900, "a/memory.stat": "anon_thp 7\nanon 300\nfile 550\nshmem 200", "a/b/memory.max": 800 },
    400,
  ],
  [
    "what a v1 group's children leave",
    "4:memory:/",
    {
      "memory/memory.limit_in_bytes": 900,
      "memory/memory.stat": "rss 1\ntotal_cache 550\ntotal_rss 300\ntotal_shmem 200",
    },
    400,
  ],
  ["none above memory.high", "0::/", { "memory.high": 100, "memory.stat": "anon 300" }, 0],
] as const;

for (const [name, groups, files, expected] of CASES) {
  test(`the available memory is ${name}`, ({ mock }) => {
    mock.method(os, "freemem", () => 2e9);
    using root = cgroupFiles(groups, files);
    assert.equal(readMachine({ root: root.path }).freeMemory, expected);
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
    assert.equal(readMachine({ root: root.path }).freeMemory, expected);
  }
});

test("the hard limit is that of any ancestor, with the swap that it allows", () => {
  for (const [groups, files, expected] of [
    ["0::/a/b", { "a/memory.max": 2e8, "a/b/memory.swap.max": 0, "a/memory.high": 1e8 }, 2e8],
    ["0::/a/b", { "a/memory.max": 2e8, "a/b/memory.swap.max": "max" }, 2e8 + 1024e6],
    ["1:memory:/a/b", { "memory/a/memory.limit_in_bytes": 2e8, "memory/a/b/memory.memsw.limit_in_bytes": 3e8 }, 3e8],
    ["0::/", {}, Infinity],
  ]) {
    using root = cgroupFiles(groups, files);
    fs.writeFileSync(`${root.path}/proc/meminfo`, "SwapTotal:  1000000 kB\n");
    const { hardMemoryLimit, ownMemoryLimit } = readMachine({ root: root.path });
    assert.deepEqual([hardMemoryLimit, ownMemoryLimit], [expected, os.totalmem()]);
  }
});

test("a limit is shared with the conversions under it, and with no other process", ({ mock }) => {
  mock.method(os, "freemem", () => 9e9);
  using root = cgroupFiles("0::/a/b", { "a/memory.max": 9e8, "a/b/memory.max": "max", "ab/memory.max": "max" });
  const [node, script] = [process.execPath, process.argv[1]];
  const processes = [
    [node, script, "convert", "/a/b"],
    [node, script, "import", "/a/c"],
    [node, script, "convert", "/ab"],
    [node, script, "bench", "/a/b"],
    [node, "other.js", "convert", "/a/b"],
    ["/bin/sh", script, "convert", "/a/b"],
  ];
  for (const [id, [executable, file, command, group]] of processes.entries()) {
    const folder = `${root.path}/proc/${id}`;
    fs.mkdirSync(folder);
    fs.symlinkSync(executable, `${folder}/exe`);
    fs.writeFileSync(`${folder}/cmdline`, `node\0--flag\0${file}\0${command}\0`);
    fs.writeFileSync(`${folder}/cgroup`, `0::${group}\n`);
  }
  const share = () => readMachine({ root: root.path, outputs: [] }).memoryShare;
  assert.equal(share(), 3e8);
  mock.method(os, "freemem", () => 8e8);
  assert.equal(share(), 2e8);
});

test("the free space of a tmpfs that is written to is set aside once", ({ mock }) => {
  mock.method(os, "totalmem", () => 4e9);
  mock.method(os, "freemem", () => 3e9);
  const [tmpfs, ramfs, ext4] = [0x1021994, 0x858458f6, 0xef53];
  for (const [limit, type, blocks, expected] of [
    [9e8, ext4, 2e5, 9e8],
    [9e8, tmpfs, 2e5, 7e8],
    [9e8, ramfs, 0, 0],
    [3e9, tmpfs, 4e6, 0],
    ["max", tmpfs, 4e6, 1e9],
  ]) {
    using root = cgroupFiles("0::/", { "memory.max": limit });
    mock.method(fs, "statfsSync", () => ({ type, blocks, bavail: blocks, bsize: 1000 }));
    const outputs = [`${root.path}/new/disk`, `${root.path}/scratch`];
    assert.equal(readMachine({ root: root.path, outputs }).memoryShare, expected);
  }
});
