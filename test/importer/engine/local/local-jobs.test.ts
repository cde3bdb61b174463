import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { itemExtent } from "../../../../importer/engine/jobs/job.ts";
import { JobPlanner, RUN_LENGTH } from "../../../../importer/engine/jobs/planner.ts";
import { localJobs, MAX_ROWS } from "../../../../importer/engine/local/local-jobs.ts";
import { plain } from "../../../support/drivers/job-files.ts";
import { assertProperty } from "../../../support/property.ts";

/** Plans a disk whose consecutive extents have these [host offset, length]. */
function plan(places, hostSize = Infinity) {
  const planner = new JobPlanner(hostSize, RUN_LENGTH, places.length);
  let end = 0;
  for (const [hostOffset, length] of places) planner.add(plain((end += length) - length, length, hostOffset));
  return [...localJobs(planner.cutItems(), hostSize)];
}

const strided = (count, length, stride) => Array.from({ length: count }, (_, index) => [index * stride, length]);
const readCounts = (places) => plan(places).map(({ reads }) => reads.length);

describe("localJobs", () => {
  it("reads neighbours in the file at once, in either direction and across short gaps", () => {
    assert.deepEqual(readCounts(strided(64, 64 * KIB, 64 * KIB)), [1, 1]);
    assert.deepEqual(readCounts(strided(64, 64 * KIB, 64 * KIB).reverse()), [1, 1]);
    assert.deepEqual(readCounts(strided(64, 60 * KIB, 64 * KIB)), [1, 1]);
  });

  it("does not read another job's clusters", () => {
    assert.deepEqual(readCounts(strided(32, 64 * KIB, 128 * KIB)), [32]);
    for (const { length, positions } of plan(strided(128, 4 * KIB, 32 * KIB)))
      assert.ok(length <= positions.length * 4.5 * KIB);
  });

  it("limits a job's reads and its buffer", () => {
    assert.deepEqual(readCounts(strided(MAX_ROWS + 1, 512, MIB)), [MAX_ROWS, 1]);
    assert.ok(plan(strided(MAX_ROWS, 512, 32 * KIB).reverse())[0].length <= RUN_LENGTH);
  });

  it("gives every row its own bytes, however the extents overlap or exceed the file", async () => {
    const length = fc.oneof(fc.integer({ min: 1, max: 99_999 }), fc.integer({ min: 1, max: 5 * MIB }));
    await assertProperty(
      fc.property(fc.array(fc.tuple(fc.nat(8 * MIB), length), { size: "medium" }), fc.nat(16 * MIB), (places, size) => {
        let reached = 0;
        for (const { items, positions, reads, length: total } of plan(places, size)) {
          let filled = 0;
          for (const read of reads.toSorted((a, b) => a.position - b.position)) {
            assert.ok(read.position === filled && read.offset + read.length <= size);
            filled += read.length;
          }
          assert.ok(filled === total && total <= RUN_LENGTH);
          for (const [row, position] of positions.entries()) {
            const { stored, ...extent } = itemExtent(items, row);
            assert.equal(extent.offset, reached);
            reached += extent.length;
            assert.equal(stored.length, Math.max(0, Math.min(extent.length, size - stored.offset)));
            if (stored.length === 0) continue;
            const read = reads.find(
              (one) => one.position <= position && position + stored.length <= one.position + one.length,
            );
            assert.equal(read.offset + position - read.position, stored.offset);
          }
        }
        assert.equal(
          reached,
          places.reduce((sum, [, count]) => sum + count, 0),
        );
      }),
    );
  });
});
