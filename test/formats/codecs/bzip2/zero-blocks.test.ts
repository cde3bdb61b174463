import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { bzip2 } from "../../../../formats/codecs/bzip2/bzip2.ts";
import { DEFAULT_DECODING } from "../../../../formats/codecs/codec.ts";
import { openLibbz2 } from "../../../../formats/codecs/system/libbz2.ts";
import { bytesStream, readFully } from "../../../../formats/helpers/byte-stream.ts";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { requireTools } from "../../../support/tools.ts";

const packed = (input: Buffer): Buffer => execFileSync("bzip2", { input });
const repeated = (bytes: Buffer, times: number): Buffer => Buffer.alloc(times * bytes.length, bytes);

async function decoded(bytes: Buffer, length: number): Promise<Buffer> {
  const stream = bzip2.decode(bytesStream(bytes), DEFAULT_DECODING);
  const into = Buffer.alloc(length + 1, 0xff);
  try {
    return into.subarray(0, await readFully(stream, into));
  } finally {
    await stream.close();
  }
}

describe("copies of a bzip2 block", { skip: requireTools("bzip2") }, () => {
  const zeros = Buffer.alloc(1000);

  it("are not decoded if it holds zeros", async (t) => {
    const decoder = openLibbz2().decoder(zeros);
    await decoder.close();
    const { mock } = t.mock.method(Object.getPrototypeOf(decoder), "read");
    assert.ok((await decoded(repeated(packed(zeros), 100), MIB)).equals(repeated(zeros, 100)));
    assert.ok(mock.callCount() < 10, `${mock.callCount()} blocks were decoded`);
  });

  it("keep a single byte at either end", async () => {
    for (const at of [0, 5 * MIB - 1]) {
      const block = Buffer.alloc(5 * MIB).fill(1, at, at + 1);
      assert.ok((await decoded(repeated(packed(block), 2), 10 * MIB)).equals(repeated(block, 2)));
    }
  });

  it("are refused if one is damaged", async () => {
    const one = packed(zeros);
    // The block's CRC, its data, and the stream's CRC.
    for (const at of [11, one.length - 12, one.length - 2]) {
      const bytes = repeated(one, 20);
      bytes[15 * one.length + at] ^= 0x10;
      await assert.rejects(decoded(bytes, MIB), { code: "FORMAT_CORRUPT" });
    }
  });
});
