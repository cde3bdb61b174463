/**
 * Memory and CPU limits under a real cgroup v2. These tests run inside the guest, which has two cores and no swap.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { sh } from "./storage.ts";

const ROOT = "/sys/fs/cgroup";
const DECANT = "sh bin/decant";
const CONVERT = `${DECANT} convert --json --progress none`;
const MIB = 1024 * 1024;

// The guest's root is a tmpfs, so the temporary directory gets a filesystem that decant takes for a disk.
sh(`mount -t cgroup2 none ${ROOT}; echo +cpu +memory > ${ROOT}/cgroup.subtree_control
  modprobe loop; truncate -s 400M /tmp/xfs; mkfs.xfs -q /tmp/xfs; mount -o loop /tmp/xfs /srv
  cd /tmp
  yes | head -c 96M | xz -T2 --lzma2=preset=0,dict=16MiB > 7.xz; cat 7.xz 7.xz 7.xz 7.xz 7.xz > long-7.xz
  yes | head -c 384M | xz -T2 --lzma2=preset=0,dict=64MiB > 9.xz
  for size in 8M 192M; do yes | head -c $size | xz -T1 --lzma2=preset=0,dict=192MiB > $size.xz; done`);
process.env["TMPDIR"] = "/srv";

/** Creates a group with one limit. Returns a function that runs a script in it, or in its child. */
function limited(file: string, value: string, child = ""): (script: string) => string {
  const group = fs.mkdtempSync(`${ROOT}/test-`);
  fs.writeFileSync(`${group}/${file}`, value);
  fs.mkdirSync(`${group}/${child}`, { recursive: true });
  return (script) => sh(`echo $$ > ${group}/${child}/cgroup.procs\n${script}`);
}

/** The results of conversions that start together. Fails unless all finish. */
function together(run: (script: string) => string, count: number, source: string) {
  const output = run(`seq ${count} | xargs -P ${count} -I N ${CONVERT} ${source} null:`);
  return output.split("\n").map((line) => JSON.parse(line));
}

describe("a memory limit", () => {
  it("is not exceeded if tmpfs files use most of it", () => {
    const run = limited("memory.max", "800M", "child");
    const result = run(`fallocate -l 660M /tmp/held; trap 'rm /tmp/held' EXIT; ${CONVERT} /tmp/7.xz null:`);
    assert.equal(JSON.parse(result).size, 96 * MIB);
  });

  it("counts anonymous memory as used, and page cache as free", () => {
    const run = limited("memory.max", "800M");
    const free = (script: string): number => Number(/of ([\d.]+) MiB available/.exec(run(script))?.[1]);
    assert.ok(free(`truncate -s 300M /srv/cached; cat /srv/cached > /dev/null; ${DECANT} doctor`) > 700);
    assert.ok(free(`dd if=/dev/zero bs=300M count=1 | (head -c 1; ${DECANT} doctor)`) < 500);
  });

  it("leaves room for a target on tmpfs", () => {
    limited("memory.max", "620M")(`${CONVERT} /tmp/long-7.xz /tmp/disk`);
    assert.equal(sh("yes | head -c 480M | cmp - /tmp/disk; rm /tmp/disk"), "");
  });

  it("on a parent refuses only a dictionary that would exceed it", () => {
    const run = limited("memory.max", "200M", "child");
    assert.throws(() => run(`${CONVERT} /tmp/192M.xz null:`), { status: 3 });
    assert.equal(JSON.parse(run(`${CONVERT} /tmp/8M.xz null:`)).size, 8 * MIB);
  });

  it("of 2 GiB lets four conversions with the blocks of xz -9 finish", () => {
    const sizes = together(limited("memory.max", "2G"), 4, "/tmp/9.xz").map(({ size }) => size / MIB);
    assert.deepEqual(sizes, [384, 384, 384, 384]);
  });

  it("holds for the runs of a benchmark, which decode in parallel as convert does", () => {
    const run = limited("memory.max", "700M");
    run(`${DECANT} bench --peers none --runs 1 --warmup 0 --json /tmp/bench.json /tmp/7.xz`);
    const peak = Number(run(`cat ${ROOT}$(cut -d: -f3 /proc/self/cgroup)/memory.peak`));
    const [measured] = JSON.parse(fs.readFileSync("/tmp/bench.json", "utf8")).works[0].entries[0].runs;
    assert.equal(measured.groupPeakBytes, null);
    // Two blocks with their dictionaries take 128 MiB.
    assert.ok(Math.min(peak, measured.peakRssBytes) > 160 * MIB, `${peak} and ${measured.peakRssBytes} bytes`);
  });
});

describe("a CPU limit", () => {
  it("of 1500m gives two threads", () => {
    assert.match(limited("cpu.max", "150000 100000")(`${DECANT} doctor`), /\(--threads\) +2 \(CPU limit: 1500m\)/);
  });

  it("that three conversions share is not mistaken for slow cores", (context) => {
    const verdicts = together(limited("cpu.max", "100000 100000", "child"), 3, "/tmp/7.xz").map(
      (one) => one.bottleneck,
    );
    context.diagnostic(verdicts.join());
    assert.ok(!verdicts.includes("cpu"));
  });
});
