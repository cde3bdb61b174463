import assert from "node:assert/strict";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { InputWindow } from "../../../../formats/codecs/input-window.ts";
import { openIsalInflater } from "../../../../formats/codecs/system/isal.ts";
import { CountedInput, samplePlain } from "../../../support/drivers/decode.ts";
import { noise } from "../../../support/builders/noise.ts";
import { requireLibraries } from "../../../support/tools.ts";
import { isFilled } from "../../../support/bytes.ts";

const inflater = openIsalInflater();

describe("ISA-L", { skip: requireLibraries("libisal2") }, () => {
  it("consumes a deflate stream exactly, wherever the input is split, and computes its CRC-32", () => {
    assert.ok(inflater !== undefined);
    const plain = samplePlain(12_000, 9);
    const into = new Uint8Array(new SharedArrayBuffer(16_000));
    for (const level of [0, 1, 9]) {
      const packed = zlib.deflateRawSync(plain, { level });
      // The library reads ahead by up to eight bytes. Trailer bytes that it took must be given back, even across a
      // refill.
      for (let step = 1; step <= packed.length + 12; step += step < 40 ? 1 : 37) {
        const window = new InputWindow(new CountedInput(Buffer.concat([packed, Buffer.alloc(12, 0x55)]), step));
        inflater.begin();
        let filled = 0;
        while (!inflater.done) {
          const count = inflater.run(window, into.subarray(filled));
          filled += count;
          if (count === 0 && !inflater.done) assert.ok((window.refill() as number) > 0);
        }
        while ((window.refill() as number) > 0);
        assert.equal(window.length, 12, `level ${level}, in pieces of ${step}`);
        assert.ok(isFilled(window.bytes(), 0x55));
        assert.ok(Buffer.from(into.slice(0, filled)).equals(Buffer.from(plain)));
        assert.equal(inflater.crc, zlib.crc32(plain));
      }
    }
  });

  it("continues after a block that ends one literal past the output, which fails on arm64 with crc_flag set", () => {
    const plain = Buffer.from(noise(1, 1 << 20).map((byte) => 97 + (byte & 1)));
    const options = { strategy: zlib.constants.Z_HUFFMAN_ONLY, finishFlush: zlib.constants.Z_SYNC_FLUSH };
    const blocks = [zlib.deflateRawSync(plain.subarray(0, 1), options)];
    for (let at = 1; at < plain.length; at += 1024)
      blocks.push(zlib.deflateRawSync(plain.subarray(at, at + 1024), options));
    const window = new InputWindow(new CountedInput(Buffer.concat([...blocks, zlib.deflateRawSync("")])));
    const into = new Uint8Array(128 << 10);
    for (inflater.begin(); !inflater.done;)
      if (inflater.run(window, into) === 0 && !inflater.done) assert.ok((window.refill() as number) > 0);
    assert.equal(inflater.crc, zlib.crc32(plain));
  });

  it("rejects corrupt data", () => {
    assert.ok(inflater !== undefined);
    const window = new InputWindow(new CountedInput(Buffer.alloc(100, 0xff)));
    void window.refill();
    inflater.begin();
    assert.throws(() => inflater.run(window, new Uint8Array(100)), { code: "FORMAT_CORRUPT" });
  });
});
