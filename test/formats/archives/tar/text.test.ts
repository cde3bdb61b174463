import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { decodeName, encodeName } from "../../../../formats/archives/tar/text.ts";
import { assertProperty } from "../../../support/property.ts";

describe("tar member names", () => {
  it("are decoded as UTF-8 if valid", () => {
    for (const text of ["", "disk.img", "größe", "磁盘", "💿", "\ufffd", "\ufeffbom", "a\0b"]) {
      assert.equal(decodeName(Buffer.from(text)), text);
      assert.deepEqual(Buffer.from(encodeName(text)), Buffer.from(text));
    }
  });

  it("preserve invalid bytes", () => {
    assert.equal(decodeName(Buffer.of(0x67, 0x72, 0xf6, 0xdf, 0x65)), "gr\udcf6\udcdfe");
    // Overlong, a surrogate, beyond U+10FFFF, truncated.
    for (const bytes of [
      [0xc0, 0xaf],
      [0xe0, 0x80, 0xaf],
      [0xed, 0xb2, 0x80],
      [0xf4, 0x90, 0x80, 0x80],
      [0xe4, 0xb8],
    ]) {
      assert.equal(decodeName(Uint8Array.from(bytes)), String.fromCharCode(...bytes.map((byte) => 0xdc00 + byte)));
    }
  });

  it("round-trip any bytes", async () => {
    const byte = fc.oneof(fc.integer({ min: 0, max: 255 }), fc.constantFrom(0xe0, 0xed, 0xf0, 0xf4, 0x80, 0xbf, 0x61));
    await assertProperty(
      fc.property(fc.array(byte, { maxLength: 40 }), (bytes) => {
        const name = Buffer.from(bytes);
        assert.deepEqual(Buffer.from(encodeName(decodeName(name))), name);
      }),
    );
  });
});
