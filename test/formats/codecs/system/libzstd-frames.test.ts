import assert from "node:assert/strict";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { zstd } from "../../../../formats/codecs/zstd/zstd.ts";
import { FormatError } from "../../../../formats/errors.ts";
import { assertCode, decodeAll, samplePlain } from "../../../support/drivers/decode.ts";
import { streamOf } from "../../../support/fakes/streams.ts";
import { requireLibraries } from "../../../support/tools.ts";

const KIB = 1024;
const { ZSTD_c_windowLog, ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag } = zlib.constants;

function compress(plain: Uint8Array, windowLog = 17): Buffer {
  const params = { [ZSTD_c_windowLog]: windowLog, [ZSTD_c_checksumFlag]: 1, [ZSTD_c_contentSizeFlag]: 1 };
  return zlib.zstdCompressSync(plain, { params });
}

/** Mixes data, zeros and repeated nonzero bytes, to produce every block type and matches across the ring's end. */
function mixed(): Buffer {
  const part = samplePlain(300 * KIB + 13);
  const sevens = Buffer.alloc(400 * KIB, 7);
  return Buffer.concat([part, Buffer.alloc(900 * KIB + 5), part.subarray(1000), sevens, part, Buffer.alloc(300 * KIB)]);
}

/** A window of 128 KiB that is just full, then a block with many literals and a match in it. @see RFC 8878, 3.1.1.3 */
function literalsBehindWindow(): Buffer {
  const header = [0x28, 0xb5, 0x2f, 0xfd, 0, (17 - 10) << 3];
  const raw = [128 * KIB, 512].flatMap((length) => [...threeBytes(length << 3), ...samplePlain(length)]);
  const repeatedLiteral = [...threeBytes(((100 * KIB) << 4) | 0b1101), 0xee];
  const matchFrom8KibBack = [1, 0b0101_0100, 0, 13, 31, 0x00, 0x20];
  const last = [...repeatedLiteral, ...matchFrom8KibBack];
  return Buffer.from([...header, ...raw, ...threeBytes((last.length << 3) | 0b101), ...last]);
}

function threeBytes(value: number): number[] {
  return [value & 0xff, (value >> 8) & 0xff, value >> 16];
}

/** @returns the output, including reported zeros, and the number of those zeros */
async function decodeSparsely(frames: Uint8Array, length: number) {
  const input = streamOf(frames, (i) => 1 + ((i * 7919) % 50_000));
  const stream = zstd.decode(input, { decoders: "auto", memoryLimit: 2 ** 27 });
  const parts: Buffer[] = [];
  let zerosReported = 0;
  for (;;) {
    const into = Buffer.alloc(length, 0xaa);
    const answer = (await stream.readSparse?.(into)) ?? Number.NaN;
    if (answer === 0) return { bytes: Buffer.concat(parts), zerosReported };
    if (answer < 0) {
      assert.ok(into.equals(Buffer.alloc(length, 0xaa)), "nothing is written");
      zerosReported -= answer;
    }
    parts.push(answer < 0 ? Buffer.alloc(-answer) : into.subarray(0, answer));
  }
}

describe("zstd frames decoded by libzstd", { skip: requireLibraries("libzstd1") }, () => {
  const plain = mixed();

  for (const windowLog of [10, 14, 17, 21]) {
    it(`decode with a window of 2^${windowLog} for any read size, reporting runs of zeros`, async () => {
      const frame = compress(plain, windowLog);
      for (const length of [1000, 128 * KIB, 1024 * KIB]) {
        assert.ok((await decodeAll(zstd, frame, "auto", length)).equals(plain), `${length}`);
        const { bytes, zerosReported } = await decodeSparsely(frame, length);
        assert.ok(bytes.equals(plain), `${length}, sparsely`);
        // Less than the 1,200 KiB of zeros, since the blocks at the ends of each run are mixed.
        assert.ok(zerosReported >= 700 * KIB, `${zerosReported} bytes were reported as zeros`);
      }
    });
  }

  it("keep their window intact when libzstd stores a block's literals in the ring buffer", async () => {
    const frame = literalsBehindWindow();
    assert.ok((await decodeAll(zstd, frame, "auto")).equals(zlib.zstdDecompressSync(frame)));
  });

  it("decode back to back, including empty ones", async () => {
    const parts = [plain, Buffer.alloc(0), Buffer.from("x"), Buffer.alloc(500 * KIB), plain.subarray(0, 77)];
    const frames = Buffer.concat(parts.map((part, i) => compress(part, 10 + i)));
    const { bytes } = await decodeSparsely(frames, 333_333);
    assert.ok(bytes.equals(Buffer.concat(parts)));
  });

  it("fail on a wrong checksum or truncation", async () => {
    const frame = compress(plain);
    const changed = Buffer.from(frame);
    changed[frame.length - 1] = (changed[frame.length - 1] ?? 0) ^ 1;
    await assertCode(decodeAll(zstd, changed, "auto"), "FORMAT_CORRUPT", /checksum/i);
    for (const length of [frame.length - 1, frame.length - 4, frame.length - 9, 1000, 19, 6]) {
      await assertCode(decodeAll(zstd, frame.subarray(0, length), "auto"), "FORMAT_CORRUPT");
    }
  });

  it("give a FormatError or the original bytes after a bit flip", async () => {
    const frame = compress(plain, 12);
    for (let round = 0; round < 48; round++) {
      const changed = Buffer.from(frame);
      const at = (round * 2_654_435_761) % frame.length;
      changed[at] = (changed[at] ?? 0) ^ (1 << (round % 8));
      try {
        assert.ok((await decodeSparsely(changed, 100_000)).bytes.equals(plain), `byte ${at}`);
      } catch (error) {
        assert.ok(error instanceof FormatError, String(error));
      }
    }
  });
});
