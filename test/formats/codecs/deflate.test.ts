import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { deflateRawSync } from "node:zlib";
import { bytesStream } from "../../../formats/helpers/byte-stream.ts";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { decodeDeflate } from "../../../formats/codecs/deflate.ts";
import { assertCode, readAll } from "../../support/drivers/decode.ts";

const open = (bytes: Uint8Array) => decodeDeflate(bytesStream(bytes), DEFAULT_DECODING);

describe("decodeDeflate", () => {
  it("decodes data on both sides of the size limits of the one-shot path", async () => {
    const inputs = [0, 2042, 2043, 2044, 100_000].map((length) => randomBytes(length));
    for (const plain of [...inputs, ...[65_536, 65_537, 1_000_000].map((length) => Buffer.alloc(length, 7))])
      assert.ok((await readAll(open(deflateRawSync(plain)))).equals(plain), `${plain.length} bytes`);
  });

  it("reports short invalid input as corrupt", () =>
    assertCode(readAll(open(Buffer.alloc(20, 0xff))), "FORMAT_CORRUPT"));

  it("allocates no streaming decoder for short input", async () => {
    const packed = deflateRawSync("a note");
    const before = process.memoryUsage().arrayBuffers;
    const streams = Array.from({ length: 200 }, () => open(packed));
    for (const stream of streams) assert.equal(await stream.read(new Uint8Array(1)), 1);
    assert.ok(process.memoryUsage().arrayBuffers - before < streams.length * 32 * 1024);
  });
});
