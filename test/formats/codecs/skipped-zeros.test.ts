import assert from "node:assert/strict";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import * as fc from "fast-check";
import { KIB, MIB } from "../../../formats/helpers/bytes.ts";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { decodeDeflate } from "../../../formats/codecs/deflate.ts";
import { gzip } from "../../../formats/codecs/gzip/gzip.ts";
import { openIsalInflater } from "../../../formats/codecs/system/isal.ts";
import { LibzstdFrames } from "../../../formats/codecs/system/libzstd-frames.ts";
import { Xxh64 } from "../../../formats/codecs/zstd/xxh64.ts";
import { zstd } from "../../../formats/codecs/zstd/zstd.ts";
import { assertCode, CountedInput, decodeAll, readAll, samplePlain } from "../../support/drivers/decode.ts";
import { compressWith } from "../../support/builders/compress.ts";
import { requireLibraries, requireTools } from "../../support/tools.ts";
import { seeds } from "../../support/seeds.ts";
import { assertProperty } from "../../support/property.ts";

const skip = requireTools("gzip", "pigz", "igzip", "zstd") || requireLibraries("libisal2", "libzstd1");
const deflate = { decode: decodeDeflate };
const DATA = samplePlain(20_001);
const aroundZeros = (length) => Buffer.concat([DATA, Buffer.alloc(length), DATA]);
const tool = (line) => compressWith(...line.split(" "));
const rawDeflate = (options) => (plain) => zlib.deflateRawSync(plain, options);

/** Raw deflate and `--no-check` have no checksum that would turn wrong output into an error. */
const ENCODERS = {
  ...Object.fromEntries(
    [
      "gzip -1",
      "gzip -6",
      "gzip --rsyncable",
      "pigz -1",
      "pigz -6",
      "pigz -0",
      "pigz -i -b 1024",
      "igzip -0",
      "igzip -2",
      "zstd -1",
      "zstd -3",
      "zstd -7 --single-thread",
      "zstd --long=22",
      "zstd -1 --no-check",
      "zstd --zstd=wlog=10",
      "zstd --zstd=wlog=18 --no-check",
    ].map((line) => [line, [line.startsWith("zstd") ? zstd : gzip, tool(line)]]),
  ),
  "zstd with a content size": [zstd, (plain) => tool(`zstd -1 --stream-size=${plain.length}`)(plain)],
  "deflate 1": [deflate, rawDeflate({ level: 1 })],
  "deflate 6": [deflate, rawDeflate({})],
  "deflate in short blocks": [deflate, rawDeflate({ memLevel: 1 })],
  "deflate with fixed codes": [deflate, rawDeflate({ strategy: zlib.constants.Z_FIXED })],
  "deflate of runs": [deflate, rawDeflate({ strategy: zlib.constants.Z_RLE })],
};

/** Equal data recurs, so that matches reach back across runs. A run of ones compresses to the same input as one of zeros. */
const PARTS = {
  zeros: (length) => Buffer.alloc(length),
  ones: (length) => Buffer.alloc(length, 1),
  "a lone byte": (length) => Buffer.alloc(length + 1).fill(7, length >> 1, (length >> 1) + 1),
  "a byte in every block": (length) => Buffer.alloc(length, Buffer.alloc(128 * KIB).fill(1, 9, 10)),
  "data around zeros": aroundZeros,
};
const lengths = fc.oneof(
  fc.nat(40 * KIB),
  fc.noBias(fc.nat(5 * MIB)),
  fc.tuple(fc.constantFrom(256 * KIB, 512 * KIB, 2 * MIB, 4 * MIB), fc.nat(40_000)).map(([near, less]) => near - less),
);
const cases = fc.record({
  encoder: fc.noBias(fc.constantFrom(...Object.keys(ENCODERS))),
  parts: fc.array(fc.tuple(fc.constantFrom("zeros", ...Object.keys(PARTS)), lengths), { minLength: 2, maxLength: 6 }),
  step: fc.constantFrom(MIB, 3, 1400, 16 * KIB),
  readLength: fc.constantFrom(MIB, 64 * KIB, 100_001, 5000),
});
const plainOf = (parts) => Buffer.concat(parts.map(([kind, length]) => PARTS[kind](length)));
const decode = (codec, file, { step, readLength }) =>
  readAll(codec.decode(new CountedInput(file, Math.max(step, file.length >> 14)), DEFAULT_DECODING), readLength);

async function checkSeeds(property, numRuns, examples = []) {
  for (const seed of seeds(1, { first: 1, tests: 3 })) await assertProperty(property, { seed, numRuns, examples });
}

/** Counts what ISA-L and libzstd produce. */
function countDecoded(t) {
  const counter = { bytes: 0 };
  const counted = (original) =>
    function (...args) {
      const count = original.apply(this, args);
      if (typeof count === "number") counter.bytes += count;
      return count;
    };
  const isal = Object.getPrototypeOf(openIsalInflater());
  t.mock.method(isal, "run", counted(isal.run));
  const open = LibzstdFrames.open.bind(LibzstdFrames);
  t.mock.method(LibzstdFrames, "open", (library, functions) =>
    open({ ...library, handle: { func: (...args) => counted(library.handle.func(...args)) } }, functions),
  );
  return counter;
}

describe("runs of zeros in gzip and zstd", { skip }, () => {
  for (const encoder of ["gzip -1", "gzip -6", "pigz -6", "zstd -3", "zstd with a content size"]) {
    it(`are reported as lengths, and less than a tenth is decoded (${encoder})`, async (t) => {
      const [[codec, compress], plain, decoded] = [ENCODERS[encoder], aroundZeros(60 * MIB), countDecoded(t)];
      const stream = codec.decode(new CountedInput(compress(plain), 1400), DEFAULT_DECODING);
      const into = new Uint8Array(MIB);
      const counts = { bytes: 0, zeros: 0 };
      for (let count = await stream.readSparse(into); count !== 0; count = await stream.readSparse(into))
        counts[count < 0 ? "zeros" : "bytes"] += Math.abs(count);
      assert.equal(counts.bytes + counts.zeros, plain.length);
      assert.ok(counts.zeros > 57 * MIB, `${counts.zeros} zeros`);
      assert.ok(
        decoded.bytes > DATA.length && decoded.bytes < (codec === zstd ? 3.5 : 6) * MIB,
        `${decoded.bytes} bytes were decoded`,
      );
    });
  }

  it("decode to the original for any encoder, neighbours and chunk sizes", async () => {
    const property = fc.property(cases, async ({ encoder, parts, ...reading }) => {
      const [[codec, compress], plain] = [ENCODERS[encoder], plainOf(parts)];
      const repeated = (bytes) => (codec === deflate ? bytes : Buffer.concat([bytes, bytes]));
      assert.ok((await decode(codec, repeated(compress(plain)), reading)).equals(repeated(plain)));
    });
    const parts = Object.entries({ zeros: 3 * MIB, ones: MIB, "data around zeros": 400 * KIB, "a lone byte": 5 * MIB });
    const examples = Object.keys(ENCODERS).map((encoder) => [{ encoder, parts, step: 1400, readLength: MIB }]);
    await checkSeeds(property, 60, examples);
  });

  it("decode as with the portable decoders when they are truncated or damaged", async () => {
    const DAMAGE = {
      truncate: (file, at) => file.subarray(0, at),
      flip: (file, at, n) => Buffer.from(file).fill(file[at] ^ (1 << (n % 8)), at, at + 1),
      drop: (file, at, n) => Buffer.concat([file.subarray(0, at), file.subarray(at + n)]),
      repeat: (file, at, n) => Buffer.concat([file.subarray(0, at + n), file.subarray(at)]),
    };
    const damage = fc.tuple(fc.constantFrom(...Object.keys(DAMAGE)), fc.noBias(fc.nat()), fc.nat(16));
    const refused = (error) => assert.match(error.code, /^FORMAT_/, error.stack);
    const damages = fc.array(damage, { minLength: 3, maxLength: 3 });
    const property = fc.property(cases, damages, async ({ encoder, parts, ...reading }, changes) => {
      const [codec, compress] = ENCODERS[encoder];
      const intact = compress(plainOf(parts));
      for (const [kind, at, n] of changes) {
        const file = DAMAGE[kind](intact, at % intact.length, n);
        const actual = await decode(codec, file, reading).catch(refused);
        const expected = await decodeAll(codec, file, "portable", MIB).catch(refused);
        const hasChecksum = codec !== deflate && !encoder.includes("--no-check");
        // The libraries differ in which invalid codes they notice, and in how much of a truncated stream they return.
        if (actual === undefined) continue;
        if (hasChecksum) assert.ok(actual.equals(expected ?? plainOf(parts)));
        else if (expected !== undefined) {
          assert.ok(Math.abs(actual.length - expected.length) <= (codec === deflate ? KIB : 0));
          assert.ok(actual.subarray(0, expected.length).equals(expected.subarray(0, actual.length)));
        }
      }
    });
    await checkSeeds(property, 20);
  });

  it("leave zstd's recent offsets as they would be after decoding", async () => {
    const block = (type, bytes, size = bytes.length) => [((size << 3) & 255) | (type << 1), size >> 5, 0, ...bytes];
    const bits = (text) => Buffer.from(Uint32Array.of(parseInt(text, 2)).buffer, 0, Math.ceil(text.length / 8));
    const field = (value, width) => (value + 2 ** width).toString(2).slice(1);
    // One match of three bytes. Values up to 3 choose a recent offset, and the others are the offset plus 3.
    const match = (value, isPredefined) => {
      const code = Math.floor(Math.log2(value));
      const extra = field(value - 2 ** code, code);
      if (!isPredefined) return block(2, [0, 1, 0x54, 0, code, 0, ...bits(`1${extra}`)]);
      return block(2, [0, 1, 0, ...bits(`1000000${field([0, 23, 14, 5, 19, 10, 1, 6][code], 5)}000000${extra}`)]);
    };
    const values = fc.oneof(fc.constantFrom(1, 2, 3), fc.integer({ min: 100, max: 103 }));
    const repeats = fc.array(fc.tuple(values, fc.boolean(), fc.integer({ min: 1, max: 7 })), { maxLength: 6 });
    const counting = block(
      0,
      Array.from({ length: 255 }, (_, index) => index + 1),
    );
    const property = fc.property(repeats, async (list) => {
      const blocks = [
        [0x28, 0xb5, 0x2f, 0xfd, 0, 0],
        ...Array(300).fill(block(1, [0], KIB)),
        ...[200, 150, 90].map((value) => match(value)),
        ...list.flatMap(([value, isPredefined, count]) => Array(count).fill(match(value, isPredefined))),
        ...[2, 2, 2].flatMap((value) => [counting, match(value)]),
        [1, 0, 0],
      ];
      const file = Buffer.from(blocks.flat());
      assert.ok((await decodeAll(zstd, file, "auto")).equals(zlib.zstdDecompressSync(file)));
    });
    await checkSeeds(property, 200);
  });

  it("are covered by gzip's CRC and size", async () => {
    const file = tool("pigz")(aroundZeros(8 * MIB));
    for (const at of [file.length - 8, file.length - 2])
      await assertCode(
        decodeAll(gzip, Buffer.from(file).fill(file[at] ^ 1, at, at + 1), "auto", MIB),
        "FORMAT_CORRUPT",
      );
  });

  const ZERO_BLOCK = Buffer.of(2, 0, 16, 0);
  const lessOneBlock = (file) => {
    const at = file.lastIndexOf(ZERO_BLOCK);
    return Buffer.concat([file.subarray(0, at), file.subarray(at + ZERO_BLOCK.length)]);
  };

  for (const hasWebAssembly of [true, false]) {
    it(`are covered by zstd's checksum, with${hasWebAssembly ? "" : "out"} WebAssembly`, async (t) => {
      if (!hasWebAssembly) t.mock.method(Xxh64, "open", () => undefined);
      const plain = aroundZeros(8 * MIB);
      const file = tool("zstd -1")(plain);
      assert.ok((await decodeAll(zstd, file, "auto")).equals(plain));
      await assertCode(decodeAll(zstd, lessOneBlock(file), "auto"), "FORMAT_CORRUPT", /checksum/);
    });
  }

  it("are covered by zstd's content size", async () => {
    const plain = aroundZeros(8 * MIB);
    const file = tool(`zstd -1 --no-check --stream-size=${plain.length}`)(plain);
    await assertCode(decodeAll(zstd, lessOneBlock(file), "auto"), "FORMAT_CORRUPT", /declares/);
  });

  it("stay within zstd's maximum block size", async () => {
    const file = tool("zstd --zstd=wlog=16 --no-check")(Buffer.alloc(MIB));
    ZERO_BLOCK.copy(file, file.lastIndexOf(Buffer.of(2, 0, 8, 0)));
    await assertCode(decodeAll(zstd, file, "auto"), "FORMAT_CORRUPT");
  });
});
