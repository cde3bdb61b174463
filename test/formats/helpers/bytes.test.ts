import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import {
  alignDown,
  alignUp,
  ascii,
  copyBytes,
  hasMagic,
  hex,
  isAligned,
  isPowerOfTwo,
  u64be,
  u64le,
  viewOf,
} from "../../../formats/helpers/bytes.ts";
import { FormatError } from "../../../formats/errors.ts";
import { assertProperty } from "../../support/property.ts";

describe("64-bit fields", () => {
  it("are read exactly up to 2^53 - 1, little- and big-endian", async () => {
    const value = fc.oneof(fc.maxSafeNat(), fc.constantFrom(0, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1));
    await assertProperty(
      fc.property(value, fc.nat(7), (number, at) => {
        const bytes = Buffer.alloc(16, 0xff);
        bytes.writeBigUInt64LE(BigInt(number), at);
        assert.equal(u64le(viewOf(bytes), at, "size"), number);
        bytes.writeBigUInt64BE(BigInt(number), at);
        assert.equal(u64be(viewOf(bytes), at, "size"), number);
      }),
    );
  });

  it("are rejected above 2^53 - 1, with the field's name and value", () => {
    for (const value of [2n ** 53n, 2n ** 63n, 2n ** 64n - 1n]) {
      const bytes = Buffer.alloc(8);
      const isRefused = (error: unknown): boolean =>
        error instanceof FormatError &&
        error.code === "FORMAT_OUT_OF_BOUNDS" &&
        error.message.startsWith(`the size is 0x${value.toString(16)},`);
      bytes.writeBigUInt64LE(value);
      assert.throws(() => u64le(viewOf(bytes), 0, "the size"), isRefused);
      bytes.writeBigUInt64BE(value);
      assert.throws(() => u64be(viewOf(bytes), 0, "the size"), isRefused);
    }
  });
});

describe("alignment", () => {
  it("rounds down and up to a multiple, also above 2^32", async () => {
    const unit = fc.constantFrom(1, 512, 4096, 65_536, 2 ** 21, 1000);
    await assertProperty(
      fc.property(fc.nat(2 ** 45), unit, (value, size) => {
        const [down, up] = [alignDown(value, size), alignUp(value, size)];
        assert.ok(down <= value && value <= up && up - down <= size);
        assert.ok(isAligned(down, size) && isAligned(up, size));
        assert.equal(isAligned(value, size), down === up);
      }),
    );
  });

  it("recognises powers of two up to 2^31", () => {
    for (let bits = 0; bits < 32; bits++) assert.ok(isPowerOfTwo(2 ** bits), `2^${bits}`);
    for (const value of [0, -1, -2, 3, 6, 2 ** 31 - 1, 2 ** 32, 0.5, NaN, Infinity])
      assert.ok(!isPowerOfTwo(value), `${value}`);
  });
});

describe("byte string helpers", () => {
  const bytes = Buffer.from("..KDMV\xff", "latin1");

  it("hasMagic compares at an offset and is false past the end", () => {
    assert.ok(hasMagic(bytes, "KDMV", 2));
    assert.ok(!hasMagic(bytes, "KDMV"));
    assert.ok(!hasMagic(bytes, "V\xff.", 5));
    assert.ok(!hasMagic(new Uint8Array(0), "K"));
  });

  it("ascii decodes one character per byte, and hex formats 40-bit numbers", () => {
    assert.equal(ascii(bytes, 2, 6), "KDMV");
    assert.equal(ascii(bytes).length, 7);
    assert.equal(hex(2 ** 40 + 10), "0x1000000000a");
  });

  it("viewOf respects the offset and length of a subarray", () => {
    const view = viewOf(new Uint8Array(Uint8Array.of(9, 9, 1, 2, 9).buffer, 2, 2));
    assert.deepEqual([view.byteLength, view.getUint16(0)], [2, 0x0102]);
  });
});

describe("copyBytes", () => {
  it("matches Uint8Array.set at any alignment and length", () => {
    const bytes = Uint8Array.from({ length: 5003 }, (_, at) => at % 251);
    for (const length of [0, 1, 1023, 1024, 5000]) {
      const [into, expected] = [new Uint8Array(new SharedArrayBuffer(6001)).subarray(1), new Uint8Array(6000)];
      copyBytes(into, bytes.subarray(3, 3 + length), 7);
      expected.set(bytes.subarray(3, 3 + length), 7);
      assert.deepEqual([...into], [...expected]);
      assert.throws(() => copyBytes(into.subarray(0, 2000), bytes), RangeError);
    }
  });
});
