import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { GIB, KIB, MIB } from "../../../../formats/helpers/bytes.ts";
import { DEFAULT_DECODING } from "../../../../formats/codecs/codec.ts";
import { xz } from "../../../../formats/codecs/xz/xz.ts";
import { CHOICES, CountedInput, decodeAll, readAll, samplePlain } from "../../../support/drivers/decode.ts";
import { compressWith } from "../../../support/builders/compress.ts";
import { requireTools } from "../../../support/tools.ts";
import { assertProperty } from "../../../support/property.ts";

const BLOCK = 64 * KIB;
const inBlocks = (plain, ...args) => compressWith("xz", "-0", "-T2", `--block-size=${BLOCK}`, ...args)(plain);

/** All but `data` compress as well as zeros do. */
const BLOCKS = {
  zeros: Buffer.alloc(BLOCK),
  ones: Buffer.alloc(BLOCK, 1),
  first: Buffer.alloc(BLOCK).fill(1, 0, 1),
  last: Buffer.alloc(BLOCK).fill(1, BLOCK - 1),
  data: samplePlain(BLOCK),
};

async function countBytes(file, options = {}, length = MIB) {
  const stream = xz.decode(new CountedInput(file), { ...DEFAULT_DECODING, ...options });
  const into = new Uint8Array(length);
  const counts = { decoded: 0, skipped: 0 };
  for (let count = await stream.readSparse(into); count !== 0; count = await stream.readSparse(into)) {
    counts[count < 0 ? "skipped" : "decoded"] += Math.abs(count);
  }
  await stream.close();
  return counts;
}

describe("xz blocks of zeros", { skip: requireTools("xz") }, () => {
  for (const decoders of CHOICES) {
    for (const threads of ["-T1", "-T2"]) {
      it(`are skipped instead of decoded when repeated (xz ${threads}, ${decoders})`, async () => {
        const plain = Buffer.concat([BLOCKS.data, Buffer.alloc(100 * BLOCK), BLOCKS.data, Buffer.alloc(100 * BLOCK)]);
        const { decoded, skipped } = await countBytes(inBlocks(plain, threads), { decoders, threads: 2 });
        assert.equal(decoded + skipped, plain.length);
        assert.ok(skipped >= 180 * BLOCK, `${skipped / BLOCK} of 200 blocks were skipped`);
      });
    }

    it(`decode correctly for any block order and read size (${decoders})`, async () => {
      const run = fc.tuple(fc.constantFrom("zeros", ...Object.keys(BLOCKS)), fc.integer({ min: 1, max: 12 }));
      await assertProperty(
        fc.property(
          fc.array(run, { minLength: 2, maxLength: 8 }),
          fc.constantFrom(0, 1, 40_000),
          fc.constantFrom(61, 1000, MIB),
          fc.constantFrom(5000, BLOCK, 3 * BLOCK + 1),
          fc.constantFrom(1, 2),
          async (runs, tail, step, readLength, threads) => {
            const blocks = runs.flatMap(([kind, count]) => Array(count).fill(BLOCKS[kind]));
            const plain = Buffer.concat([...blocks, Buffer.alloc(tail)]);
            const file = inBlocks(plain);
            const input = new CountedInput(Buffer.concat([file, file]), step);
            const decoded = await readAll(xz.decode(input, { ...DEFAULT_DECODING, decoders, threads }), readLength);
            assert.ok(decoded.equals(Buffer.concat([plain, plain])));
          },
        ),
        { seed: 1, numRuns: 12 },
      );
    });
  }

  it("are rejected if one is damaged, missing or extra, or if the file is truncated", async () => {
    const file = Buffer.from(inBlocks(Buffer.alloc(20 * BLOCK)));
    const blockLength = file.indexOf(file.subarray(12, 40), 13) - 12;
    const lastBlock = 12 + 19 * blockLength;
    assert.ok((await countBytes(file, { threads: 2 })).skipped > 0);
    const damaged = [
      Buffer.concat([file.subarray(0, lastBlock), file.subarray(lastBlock + blockLength)]),
      Buffer.concat([file.subarray(0, lastBlock + blockLength), file.subarray(lastBlock)]),
    ];
    for (let at = lastBlock; at < file.length; at++) {
      damaged.push(file.subarray(0, at), Buffer.from(file).fill(file[at] ^ 1, at, at + 1));
    }
    for (const bytes of damaged) {
      const decoded = await decodeAll(xz, bytes, "auto").catch((error) => assert.equal(error.code, "FORMAT_CORRUPT"));
      if (decoded === undefined) continue;
      // One bit of the LZMA properties makes no difference to zeros.
      assert.equal(spawnSync("xz", ["-t"], { input: bytes }).status, 0, "accepted a file that xz rejects");
      assert.ok(decoded.equals(Buffer.alloc(20 * BLOCK)));
    }
  });

  it("are returned incrementally during a long run", async () => {
    const stream = compressWith("xz", "-0", "-T2", "--block-size=8MiB")(Buffer.alloc(32 * MIB));
    const input = new CountedInput(Buffer.concat(Array(400).fill(stream)));
    const decoded = xz.decode(input, DEFAULT_DECODING);
    const into = new Uint8Array(16 * MIB);
    for (let total = 0; total < GIB;) total += Math.abs(await decoded.readSparse(into));
    await decoded.close();
    assert.ok(input.reads < 4, `${input.reads} reads of 256 KiB for the first of 12 GiB`);
  });

  it("do not break a stream of 9,000 blocks, more than one rewritten index holds", async () => {
    const plain = samplePlain(9000 * 100);
    const file = compressWith("xz", "--lzma2=preset=0,dict=4KiB", "-T1", "--block-size=100")(plain);
    for (const decoders of CHOICES) assert.ok((await decodeAll(xz, file, decoders)).equals(plain));
  });
});
