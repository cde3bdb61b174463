import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { MAX_ANNOUNCED, type Extent } from "../../../formats/disk-format.ts";
import { ExtentList } from "../../../formats/parsing/extent-list.ts";
import type { Geometry } from "../../../formats/qcow2/geometry.ts";
import { addEntries } from "../../../formats/qcow2/l2-table.ts";
import { someGeometry } from "./geometries.ts";
import { assertProperty } from "../../support/property.ts";

const CLUSTER = 65536;

function tableOf(entries: readonly bigint[]): DataView {
  const table = new DataView(new ArrayBuffer(entries.length * 8));
  entries.forEach((entry, i) => table.setBigUint64(i * 8, entry));
  return table;
}

function decode(entries: readonly bigint[], geometry: Geometry): readonly Extent[] {
  const list = new ExtentList({ start: 0, end: geometry.virtualSize, holes: true });
  assert.equal(
    addEntries(tableOf(entries), { first: 0, end: entries.length, start: 0 }, geometry, list),
    entries.length,
  );
  return list.finish();
}

describe("qcow2 L2 table", () => {
  it("distinguishes holes, plain and preallocated zero clusters, and data", () => {
    const copied = 1n << 63n;
    const entries = [
      0n,
      copied,
      1n,
      0x50001n,
      copied | 0x60001n,
      copied | 0x70000n,
      0x80000n,
      0xa0000n,
      0x3f00_0000_0000_01fen,
    ];
    assert.deepEqual(decode(entries, someGeometry()), [
      { kind: "hole", offset: 0, length: 2 * CLUSTER },
      { kind: "zero", offset: 2 * CLUSTER, length: CLUSTER },
      { kind: "zero", offset: 3 * CLUSTER, length: 2 * CLUSTER, hostOffset: 0x50000 },
      data(5 * CLUSTER, 2 * CLUSTER, 0x70000),
      data(7 * CLUSTER, CLUSTER, 0xa0000),
      { kind: "hole", offset: 8 * CLUSTER, length: CLUSTER },
    ]);
  });

  it("rejects invalid entries", () => {
    assert.throws(() => decode([0x50200n], someGeometry()), { code: "FORMAT_CORRUPT", message: /not cluster-aligned/ });
    assert.throws(() => decode([0x50201n], someGeometry()), { code: "FORMAT_CORRUPT" });
    assert.throws(() => decode([1n << 53n], someGeometry()), { code: "FORMAT_OUT_OF_BOUNDS" });
    assert.throws(() => decode([1n], someGeometry({ version: 2 })), { code: "FORMAT_CORRUPT", message: /version 2/ });
  });

  it("requires data within the virtual size to be in the file", () => {
    assert.equal(decode([0x50000n], someGeometry({}, 0x60000)).length, 1);
    assert.throws(() => decode([0x50000n], someGeometry({}, 0x5ffff)), {
      code: "FORMAT_CORRUPT",
      message: /beyond the end/,
    });
    const small = someGeometry({ size: CLUSTER + 1024 }, 0x50000 + 1024);
    assert.deepEqual(decode([0n, 0x50000n], small)[1], data(CLUSTER, 1024, 0x50000));
    assert.equal(decode([0x90001n], someGeometry({}, 0x60000)).length, 1, "zeros need no bytes");
  });

  it("gives the same extents and errors for runs of entries as for single ones", async () => {
    // Hosts around 4 GiB, where the offset carries into the entry's upper half.
    const hostAt = (cluster) => 2 ** 32 + cluster * CLUSTER;
    const run = fc.record({
      cluster: fc.option(fc.integer({ min: -8, max: 8 }), { freq: 4 }),
      step: fc.constantFrom(1, 1, 1, 0, 2),
      length: fc.integer({ min: 1, max: 6 }),
      flags: fc.constantFrom(0n, 0n, 1n, 1n << 63n, 1n << 32n, 1n << 62n),
    });
    const hostSizes = fc.option(fc.integer({ min: hostAt(0), max: hostAt(20) }), { nil: undefined });
    const outcome = (table, ranges, geometry) => {
      const list = new ExtentList();
      try {
        for (const range of ranges) assert.equal(addEntries(table, { ...range, start: 0 }, geometry, list), range.end);
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
        return error.message;
      }
      return list.finish();
    };
    const property = fc.property(fc.array(run, { maxLength: 6 }), hostSizes, fc.nat(3), (runs, hostSize, unread) => {
      const entries = runs.flatMap(({ cluster, step, length, flags }) =>
        Array.from({ length }, (_, i) => BigInt(cluster === null ? 0 : hostAt(cluster + i * step)) ^ flags),
      );
      const [table, geometry] = [tableOf(entries), someGeometry({}, hostSize)];
      const end = Math.max(0, entries.length - unread);
      const singles = Array.from({ length: end }, (_, first) => ({ first, end: first + 1 }));
      assert.deepEqual(outcome(table, [{ first: 0, end }], geometry), outcome(table, singles, geometry));
    });
    await assertProperty(property, { seed: 42, numRuns: 2000 });
  });

  it("stops when the extent list is full, and resumes there", () => {
    const entries = Array.from({ length: 20_000 }, (_, i) => BigInt((2 * i + 2) * CLUSTER));
    const geometry = someGeometry({ size: 20_000 * CLUSTER });
    let first = 0;
    let count = 0;
    while (first < entries.length) {
      const list = new ExtentList({ start: 0, end: geometry.virtualSize, holes: false });
      first = addEntries(tableOf(entries), { first, end: entries.length, start: 0 }, geometry, list);
      const extents = list.finish();
      assert.ok(extents.length > 0 && extents.length <= MAX_ANNOUNCED);
      assert.equal(extents[0]?.offset, count * CLUSTER);
      count += extents.length;
    }
    assert.equal(count, entries.length);
  });
});

function data(offset: number, length: number, host: number): Extent {
  return { kind: "data", offset, length, stored: { encoding: "plain", offset: host, length } };
}
