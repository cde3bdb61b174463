import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { FormatError } from "../../../../formats/errors.ts";
import { FutureExtents, MAX_FUTURE_LENGTH } from "../../../../importer/engine/jobs/future-extents.ts";
import type { DataExtent } from "../../../../importer/engine/jobs/planner.ts";
import { plain } from "../../../support/drivers/job-files.ts";
import { assertProperty } from "../../../support/property.ts";

describe("FutureExtents", () => {
  it("returns extents unchanged, lowest host offset first", () => {
    const extents: DataExtent[] = [
      plain(0, 512, 2 ** 50),
      ...(["deflate", "zlib", "zstd", "vmdk-grain"] as const).map((encoding, i) => ({
        offset: 2 ** 45 + i * 65_536,
        length: 4096,
        stored: { encoding, offset: 1000 - i, length: 777, decodedLength: 2 * 1024 * 1024, skip: 8192 * i },
      })),
    ];
    const future = new FutureExtents();
    for (const extent of extents) future.add(extent);
    const taken = extents.map(() => future.take());
    assert.deepEqual(taken, [...extents.slice(1).reverse(), extents[0]]);
    assert.equal(future.isEmpty, true);
    assert.equal(future.nextOffset, Infinity);
    assert.throws(() => future.take(), /no extent/);
  });

  it("behaves like a sorted list under random adds and takes", async () => {
    const steps = fc.array(fc.option(fc.nat(1000), { freq: 3 }), { maxLength: 3000, size: "max" });
    await assertProperty(
      fc.property(steps, (offsets) => {
        const future = new FutureExtents();
        const sorted: number[] = [];
        for (const [i, offset] of offsets.entries()) {
          if (offset === null) {
            if (sorted.length === 0) continue;
            const extent = future.take();
            assert.equal(extent.stored.offset, sorted.shift());
          } else {
            future.add(plain(i, 512, offset));
            sorted.push(offset);
            sorted.sort((a, b) => a - b);
          }
          assert.equal(future.nextOffset, sorted[0] ?? Infinity);
        }
        assert.deepEqual(
          sorted.map(() => future.take().stored.offset),
          sorted,
        );
      }),
      { seed: 11, numRuns: 20 },
    );
  });

  it("keeps any safe offsets and lengths", async () => {
    const number = fc.oneof(
      fc.nat(100),
      fc.maxSafeNat(),
      fc.nat().map((count) => count * 512),
    );
    await assertProperty(
      fc.property(fc.uniqueArray(fc.tuple(number, number, number), { selector: (row) => row[2] }), (rows) => {
        const future = new FutureExtents();
        const extents = rows.map((row) => plain(...row));
        for (const extent of extents) future.add(extent);
        const sorted = extents.toSorted((a, b) => a.stored.offset - b.stored.offset);
        assert.deepEqual(
          extents.map(() => future.take()),
          sorted,
        );
        assert.equal(future.byteLength, 0);
      }),
      { seed: 11 },
    );
  });

  it("holds more than a million scattered clusters in ten bytes each", () => {
    const [future, count] = [new FutureExtents(), 1_100_000];
    for (let i = 0; i < count; i++) future.add(plain(i * 65_536, 65_536, ((i * 999_983) % count) * 65_536));
    assert.ok(future.byteLength < 10 * count, `${future.byteLength} bytes`);
    for (let i = 0; i < 1000; i++) assert.equal(future.take().stored.offset, i * 65_536);
  });

  it("rejects extents beyond its memory limit", () => {
    const future = new FutureExtents();
    future.byteLength = MAX_FUTURE_LENGTH;
    future.add(plain(0, 512, 7));
    assert.throws(
      () => future.nextOffset,
      (error) => error instanceof FormatError && error.code === "FORMAT_OUT_OF_BOUNDS" && error.remedy !== undefined,
    );
  });
});
