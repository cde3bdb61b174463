import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { crc32OfZeros } from "../../../../formats/codecs/gzip/crc-of-zeros.ts";
import { assertProperty } from "../../../support/property.ts";

describe("crc32OfZeros", () => {
  it("equals zlib's CRC of that many zeros", async () => {
    const property = fc.property(fc.nat(300_000), fc.nat(2 ** 32 - 1), (count, crc) => {
      assert.equal(crc32OfZeros(count + 1, crc), crc32(Buffer.alloc(count + 1), crc));
    });
    await assertProperty(property, { seed: 1 });
  });

  it("takes counts above 32 bits", () => {
    assert.equal(crc32OfZeros(2 ** 32 + 5, 77), crc32OfZeros(2 ** 31 + 5, crc32OfZeros(2 ** 31, 77)));
  });
});
