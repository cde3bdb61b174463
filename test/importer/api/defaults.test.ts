import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { test } from "node:test";
import { GIB, MIB } from "../../../formats/helpers/bytes.ts";
import { unreservedMemory } from "../../../formats/codecs/budget.ts";
import { chooseBudget } from "../../../importer/api/defaults.ts";

test("parallel decoding gets a quarter of the available memory, and at most 1 GiB", () => {
  assert.equal(chooseBudget({}, 600e6).parallelMemory, 150e6);
  assert.equal(chooseBudget({}, 64 * GIB).parallelMemory, GIB);
});

test("a memory limit overrides that, up to half of the available memory", () => {
  for (const [memoryLimit, available, parallelMemory] of [
    [96 * MIB, 64 * GIB, 96 * MIB],
    [4 * GIB, 64 * GIB, 4 * GIB],
    [4 * GIB, 600e6, 300e6],
  ]) {
    assert.partialDeepStrictEqual(chooseBudget({ memoryLimit, threads: 3 }, available), {
      threads: 3,
      memoryLimit,
      parallelMemory,
    });
  }
});

test("the largest dictionary does not depend on what other programs leave free", () => {
  assert.equal(chooseBudget({}, MIB).memoryLimit, chooseBudget({}, 64 * GIB).memoryLimit);
});

test("the threads on a large node follow the CPU limit of cgroup v1", ({ mock }) => {
  const files = { "/proc/self/cgroup": "4:cpu,cpuacct:/kubepods/c1", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000" };
  mock.method(os, "availableParallelism", () => 64);
  mock.method(fs, "readFileSync", (file) => files[file] ?? "");
  for (const [quota, threads] of [
    ["75000", 1],
    ["250000", 3],
    ["-1", 8],
  ]) {
    files["/sys/fs/cgroup/cpu/cpu.cfs_quota_us"] = quota;
    assert.equal(chooseBudget().threads, threads);
  }
});

test("processes that run at the same time share one quarter of the memory", ({ mock }) => {
  mock.method(fs, "readdirSync", () => ["1", "2", "3", "4", "5", "self"]);
  mock.method(fs, "readlinkSync", (file) => (file === "/proc/1/exe" ? "/sbin/init" : process.execPath));
  mock.method(fs, "readFileSync", (file) => `node\0${file === "/proc/2/cmdline" ? "other.js" : process.argv[1]}\0`);
  assert.equal(unreservedMemory(chooseBudget({ threads: 2 }, 1200e6)), 100e6);
});
