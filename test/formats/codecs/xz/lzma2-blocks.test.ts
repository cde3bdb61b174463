import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { bytesStream } from "../../../../formats/helpers/byte-stream.ts";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { lzma2AsXz } from "../../../../formats/codecs/xz/lzma2-blocks.ts";
import { XzWalker } from "../../../../formats/codecs/xz/walker.ts";
import { readAll } from "../../../support/fakes/http-client.ts";
import { requireTools } from "../../../support/tools.ts";

const DICTIONARY_OF_256_KIB = 12;

function xz(args: readonly string[], input: Uint8Array): Buffer {
  return execFileSync("xz", args, { input, maxBuffer: Infinity });
}

/** Each part begins with a dictionary reset. */
function lzma2Of(parts: readonly Uint8Array[]): Buffer {
  const packed = parts.map((part) => xz(["--format=raw", "--lzma2=preset=0"], part).subarray(0, -1));
  return Buffer.concat([...packed, Buffer.alloc(1)]);
}

const reframe = (bytes: Uint8Array) =>
  readAll(lzma2AsXz(bytesStream(bytes), DICTIONARY_OF_256_KIB, { packed: 2 * MIB, decoded: 16 * MIB }));

describe("lzma2AsXz", { skip: requireTools("xz") }, () => {
  it("starts xz blocks at dictionary resets and merges short parts", async () => {
    const parts = [
      Buffer.alloc(MIB, "a"),
      Buffer.from("short"),
      randomBytes(MIB),
      Buffer.alloc(19 * MIB),
      Buffer.from("z"),
    ];
    const framed = await reframe(lzma2Of(parts));
    assert.ok(xz(["-dc"], framed).equals(Buffer.concat(parts)));
    let blocks = 0;
    new XzWalker(() => void (blocks += 1)).walk(framed);
    assert.equal(blocks, 4);
  });

  it("refuses truncation, trailing bytes and unknown chunks", async () => {
    const intact = lzma2Of([Buffer.alloc(1000, "a")]);
    const prefixes = Array.from(intact, (_, length) => intact.subarray(0, length));
    for (const bytes of [...prefixes, Buffer.concat([intact, intact]), Buffer.from([3, 0, 0, 0, 0])])
      await assert.rejects(reframe(bytes), { code: "FORMAT_CORRUPT" });
  });
});
