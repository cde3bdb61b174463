import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { DiskSums, SUMS_PERIOD } from "../../../importer/engine/disk-sums.ts";
import { assertProperty } from "../../support/property.ts";

describe("DiskSums", () => {
  const data = randomBytes(2 * MIB + 77).fill(0, 5000, 900_000);

  it("finds no difference for the same bytes, at any offset and in any chunks", async () => {
    const bases = fc.constantFrom(0, 513, 2 ** 32 - MIB - 3, 2 ** 50 + 1);
    await assertProperty(
      fc.property(bases, fc.array(fc.nat(data.length)), (base, cuts) => {
        const sums = new DiskSums();
        const ends = [0, ...cuts.sort((a, b) => a - b), data.length];
        for (let i = ends.length - 1; i > 0; i--)
          sums.add(data.subarray(ends[i - 1], ends[i]), base + (ends[i - 1] ?? 0));
        assert.notEqual(sums.firstDifference(), undefined);
        new DiskSums(sums.shared).add(data, base);
        assert.equal(sums.firstDifference(), undefined);
      }),
      { numRuns: 30 },
    );
  });

  it("reports the MiB of a flipped bit, also among zeros", () => {
    for (const at of [0, 6000, MIB - 1, MIB, data.length - 1]) {
      const sums = new DiskSums();
      sums.add(data, 0);
      sums.add(Buffer.from(data).fill(data.readUInt8(at) ^ 1, at, at + 1), 0);
      assert.equal(sums.firstDifference(), at - (at % MIB));
    }
  });

  it("detects data at the wrong offset, also a whole period away", () => {
    for (const offset of [512, SUMS_PERIOD]) {
      const sums = new DiskSums();
      sums.add(data.subarray(0, 512), 0);
      sums.add(data.subarray(0, 512), offset);
      assert.equal(sums.firstDifference(), 0);
    }
  });
});
