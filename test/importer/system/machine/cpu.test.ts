import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import { test } from "node:test";
import { readMachine } from "../../../../importer/system/machine/machine.ts";
import { cgroupFiles } from "../../../support/system/cgroup-files.ts";

const v1 = (group, quota, period = 100_000) => ({
  [`cpu/${group}/cpu.cfs_quota_us`]: quota,
  [`cpu/${group}/cpu.cfs_period_us`]: period,
});

const CASES = [
  ["a v2 container", "0::/", { "cpu.max": "75000 100000" }, 0.75],
  ["v2 without a limit", "0::/a", { "a/cpu.max": "max 100000" }, undefined],
  ["v2 with a stricter parent", "0::/a/b", { "a/cpu.max": "75000 50000", "a/b/cpu.max": "400000 100000" }, 1.5],
  ["a v1 container, which is told its path on the host", "4:cpu,cpuacct:/kubepods/pod1/c1", v1("", 75_000), 0.75],
  ["v1 beside v2", "0::/\n3:cpuset:/b\n1:cpu:/a", { ...v1("", -1), ...v1("a", 200_000), ...v1("b", 1000) }, 2],
  ["v1 with a limit on the parent only", "1:cpu:/a/b", { ...v1("a", 5000, 10_000), ...v1("a/b", -1) }, 0.5],
  ["a group with colons in its name", "1:cpu:/pod.slice:cri:c1", v1("pod.slice:cri:c1", 300_000), 3],
  ["v1 without a limit", "1:cpu:/", v1("", -1), undefined],
  ["a missing period", "1:cpu:/", { "cpu/cpu.cfs_quota_us": 1000 }, undefined],
  ["no mounted groups", "0::/", {}, undefined],
  ["no groups", "", {}, undefined],
] as const;

for (const [name, groups, files, expected] of CASES) {
  test(`the CPU quota is ${expected} for ${name}`, () => {
    using root = cgroupFiles(groups, files);
    assert.equal(readMachine({ root: root.path }).cpuQuota, expected);
  });
}

test("the cores are those that are allowed and online, although Node.js rounds a quota down", ({ mock }) => {
  mock.method(os, "availableParallelism", () => 1);
  using root = cgroupFiles("0::/", { "cpu.max": "150000 100000" });
  fs.writeFileSync(`${root.path}/proc/self/status`, "Cpus_allowed_list:\t0,2-239\n");
  fs.writeFileSync(`${root.path}/proc/stat`, [" ", 0, 1, 2, 3].map((id) => `cpu${id} 1 2 3 40 5 6 7\n`).join(""));
  assert.partialDeepStrictEqual(readMachine({ root: root.path }), {
    cores: 3,
    totalCores: 4,
    idleCoresMs: 1350,
    cpuQuota: 1.5,
  });
});

test("throttling is read from the group that has the limit", () => {
  const stat = "nr_periods 9\nnr_throttled 4";
  using first = cgroupFiles("1:cpu:/a/b", { ...v1("a", 1000, 50_000), "cpu/a/cpu.stat": stat, ...v1("a/b", -1) });
  using second = cgroupFiles("0::/a/b", { "a/cpu.max": "1000 50000", "a/cpu.stat": stat, "a/b/cpu.stat": "" });
  for (const { path } of [first, second]) assert.equal(readMachine({ root: path }).throttledMs, 200);
});
