import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { GIB, KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { prefetching } from "../../../../importer/engine/local/prefetch.ts";

/** Runs jobs of one read each, which lie `stride` apart and backwards in the file. */
function run(count, length, stride, freeMemory = GIB) {
  const jobs = Array.from({ length: count }, (_, n) => ({ length, reads: [{ offset: (count - n) * stride, length }] }));
  const ranges = [];
  let [done, advised, lead, late] = [0, 0, 0, 0];
  const advise = (range) => {
    ranges.push(range);
    advised += range.length;
  };
  for (const job of prefetching(jobs.values(), advise, freeMemory)) {
    assert.equal(job, jobs[done]);
    lead = Math.max(lead, advised - done++ * length);
    const [{ offset }] = job.reads;
    if (!ranges.some((range) => range.offset <= offset && offset + length <= range.offset + range.length)) late++;
  }
  assert.equal(done, count);
  return { ranges, advised, lead, late };
}

describe("prefetching", () => {
  it("asks for each short read before its job, joined and in file order", () => {
    const { ranges, late } = run(1024, 64 * KIB, 64 * KIB);
    assert.deepEqual([ranges.length, late, ranges[1].offset - ranges[0].offset], [128, 0, 512 * KIB]);
  });

  it("leaves long reads to the kernel's own readahead", () => {
    assert.deepEqual(run(100, 2 * MIB, 2 * MIB).ranges, []);
  });

  it("limits its lead and its gaps by the free memory", () => {
    assert.ok(run(2048, 256 * KIB, MIB, 256 * MIB).lead <= 33 * MIB);
    assert.ok(run(2048, 4 * KIB, 128 * KIB, 256 * MIB).advised <= 40 * MIB);
  });
});
