import assert from "node:assert/strict";
import os from "node:os";
import { test } from "node:test";
import { GIB, MIB } from "../../../formats/helpers/bytes.ts";
import { budgetOf, outputsOf } from "../../../importer/api/defaults.ts";

const NODE = { cores: 64, memoryShare: 64 * GIB, ownMemoryLimit: 64 * GIB, hardMemoryLimit: Infinity };
const budget = (machine, options) => budgetOf({ ...NODE, ...machine }, options);

test("parallel decoding gets a quarter of the available memory, and at most 1 GiB", () => {
  assert.equal(budget({ memoryShare: 600e6 }).parallelMemory, 150e6);
  assert.equal(budget({}).parallelMemory, GIB);
});

test("a memory limit overrides that, up to half of the available memory", () => {
  for (const [memoryLimit, memoryShare, parallelMemory] of [
    [96 * MIB, 64 * GIB, 96 * MIB],
    [4 * GIB, 64 * GIB, 4 * GIB],
    [4 * GIB, 600e6, 300e6],
  ]) {
    const options = { memoryLimit, threads: 3 };
    assert.partialDeepStrictEqual(budget({ memoryShare }, options), { ...options, parallelMemory });
  }
});

test("parallel decoding leaves the memory that the rest of the conversion needs", () => {
  for (const options of [{}, { memoryLimit: GIB }])
    assert.equal(budget({ memoryShare: 200 * MIB }, options).parallelMemory, 0);
});

test("the largest dictionary follows the group's own limit, and not what other programs leave free", () => {
  assert.equal(budget({ memoryShare: MIB, hardMemoryLimit: 600e6 }).memoryLimit, 512 * MIB);
  assert.equal(budget({ ownMemoryLimit: 600e6 }).memoryLimit, 240e6);
});

test("the threads on a large node are the CPU limit, rounded up", () => {
  assert.deepEqual(
    [0.75, 1.5, 2.5, undefined].map((cpuQuota) => budget({ cpuQuota }).threads),
    [1, 2, 3, 8],
  );
});

test("the threads on a large node fit the container's memory", () => {
  assert.deepEqual(
    [100e6, 200e6, 300e6, 370e6, 600e6].map((hardMemoryLimit) => budget({ hardMemoryLimit }).threads),
    [2, 2, 4, 8, 8],
  );
});

test("the outputs are the target and the directory of the spill file", () => {
  assert.deepEqual(outputsOf("/a/disk", "/b"), ["/a/disk", "/b"]);
  assert.deepEqual(outputsOf("/dev/sdb"), ["/dev/sdb", os.tmpdir()]);
  assert.deepEqual(outputsOf("null:"), [os.tmpdir()]);
});
