import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { bzip2 } from "../../../../formats/codecs/bzip2/bzip2.ts";
import { BLOCK_MARKER, splitAtMarkers } from "../../../../formats/codecs/bzip2/segments.ts";
import { DEFAULT_DECODING } from "../../../../formats/codecs/codec.ts";
import { describeCodec } from "../../../suites/codec.ts";
import { assertCode, CountedInput, decodeAll, readAll, samplePlain } from "../../../support/drivers/decode.ts";
import { randomBytes } from "../../../support/builders/base-disk.ts";
import { compressWith } from "../../../support/builders/compress.ts";
import { requireTools } from "../../../support/tools.ts";

const MIB = 1024 * 1024;
const compress = compressWith("bzip2", "-1");

async function blocksOf(file) {
  const segments = await Array.fromAsync(splitAtMarkers(new CountedInput(file)));
  return segments.filter(({ marker }) => marker === BLOCK_MARKER);
}

/** A block starts with a bitmap of the byte values that it uses. This data makes the bitmap spell `marker`. */
function dataWithMarker(marker, length) {
  const values = [...marker.toString(2).padStart(48, "0")].flatMap((bit, value) => (bit === "1" ? [value] : []));
  const next = randomBytes(3);
  // No runs, whose length bytes would add values.
  let at = 0;
  return Uint8Array.from({ length }, () => values[(at = (at + 1 + (next() % 7)) % values.length)]);
}

describe("bzip2", { skip: requireTools("bzip2") }, () => {
  describeCodec("as a codec", { codec: bzip2, compress, padding: new Uint8Array(3 * MIB), mutations: 300 }, ["auto"]);

  const manyBlocks = samplePlain(5 * MIB);
  const manyBlocksCompressed = compress(manyBlocks);

  it("is detected and decoded with libbz2, and unsupported with the portable decoders", async () => {
    for (const length of [0, 1, 10_000]) {
      const file = compress(samplePlain(length));
      assert.ok(bzip2.probe(file));
      assert.ok((await decodeAll(bzip2, file, "auto")).equals(samplePlain(length)));
      await assertCode(decodeAll(bzip2, file, "portable"), "FORMAT_UNSUPPORTED", /libbz2/);
    }
  });

  it("decodes 300 streams concurrently", async () => {
    const plain = samplePlain(10_000);
    const file = compress(plain);
    const decoded = await Promise.all(Array.from({ length: 300 }, () => decodeAll(bzip2, file, "auto")));
    assert.ok(decoded.every((bytes) => bytes.equals(plain)));
  });

  it("is not detected in text with a similar start", () => {
    for (const text of ["BZh", "BZh0", "BZh91AY&S", "BZh91AY&SX and more", "BZip2 is a compressor"]) {
      assert.ok(!bzip2.probe(Buffer.from(text)), text);
    }
  });

  it("decodes blocks at every bit alignment, with any number of threads", async () => {
    const [plain, file] = [manyBlocks, manyBlocksCompressed];
    assert.equal(new Set((await blocksOf(file)).map(({ start }) => start)).size, 8);
    for (const threads of [1, 2, 16]) {
      assert.ok((await readAll(bzip2.decode(new CountedInput(file), { ...DEFAULT_DECODING, threads }))).equals(plain));
    }
  });

  it("decodes blocks that fill the output buffer exactly, or several times", async () => {
    for (const length of [4 * MIB - 1, 4 * MIB, 4 * MIB + 1, 30 * MIB]) {
      const plain = Buffer.alloc(length, 7);
      assert.ok((await decodeAll(bzip2, compressWith("bzip2", "-9")(plain), "auto")).equals(plain), String(length));
    }
  });

  it("decodes blocks whose data contains the block or end-of-stream magic", async () => {
    for (const marker of [0x3141_5926_5359, 0x1772_4538_5090]) {
      const plain = dataWithMarker(marker, 450_000);
      const file = compress(plain);
      // The file's start, five blocks in two parts each, and the end.
      assert.equal((await Array.fromAsync(splitAtMarkers(new CountedInput(file)))).length, 12);
      for (const threads of [1, 2]) {
        const got = await readAll(bzip2.decode(new CountedInput(file, 4093), { ...DEFAULT_DECODING, threads }));
        assert.ok(got.equals(plain));
      }
    }
  });

  it("refuses a stream with a block missing or repeated", async () => {
    const file = Buffer.from(manyBlocksCompressed);
    const [from, to] = (await blocksOf(file))
      .filter(({ start }) => start === 0)
      .map(({ bytes }) => file.indexOf(bytes));
    assert.ok(from < to);
    for (const [end, start] of [
      [from, to],
      [to, from],
    ]) {
      const spliced = Buffer.concat([file.subarray(0, end), file.subarray(start)]);
      await assertCode(decodeAll(bzip2, spliced, "auto"), "FORMAT_CORRUPT", /CRC of the stream/);
    }
  });

  it("rejects data after zero padding of any length", async () => {
    const file = compress(samplePlain(300));
    for (const zeros of [1, 3 * MIB]) {
      for (const trailing of [file, Buffer.from("x")]) {
        const padded = Buffer.concat([file, Buffer.alloc(zeros), trailing]);
        await assertCode(decodeAll(bzip2, padded, "auto"), "FORMAT_CORRUPT", /trailing data/);
      }
    }
  });
});
