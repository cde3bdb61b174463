import assert from "node:assert/strict";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import * as fc from "fast-check";
import { Xxh64 } from "../../../../formats/codecs/zstd/xxh64.ts";
import { assertProperty } from "../../../support/property.ts";

describe("Xxh64", () => {
  it("equals libzstd's checksum for any sequence of data and zeros", async () => {
    const hash = Xxh64.open();
    const long = fc.nat(70_000).map((length) => Buffer.alloc(length, "some text"));
    const parts = fc.array(
      fc.oneof(fc.uint8Array({ maxLength: 70, size: "max" }), long, fc.nat(70), fc.nat(1_200_000)),
    );
    const property = fc.property(parts, (list) => {
      hash.reset();
      for (const part of list) hash[typeof part === "number" ? "updateZeros" : "update"](part);
      const plain = Buffer.concat(list.map((part) => new Uint8Array(part)));
      const frame = zlib.zstdCompressSync(plain, { params: { [zlib.constants.ZSTD_c_checksumFlag]: 1 } });
      assert.equal(Number(BigInt.asUintN(32, hash.digest())), frame.readUInt32LE(frame.length - 4));
    });
    const short = Array.from({ length: 34 }, (_, length) => [[Buffer.alloc(length, "\xffab", "latin1")]]);
    await assertProperty(property, { seed: 1, numRuns: 200, examples: short });
  });
});
