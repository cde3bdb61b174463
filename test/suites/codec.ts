/** Tests shared by all codecs, run with the system libraries and with the portable decoders. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { DEFAULT_DECODING, type Codec, type DecoderChoice } from "../../formats/codecs/codec.ts";
import { FormatError } from "../../formats/errors.ts";
import { randomBytes } from "../support/builders/base-disk.ts";
import { assertCode, CHOICES, CountedInput, decodeAll, readAll, samplePlain } from "../support/drivers/decode.ts";

export interface CodecCases {
  readonly codec: Codec;
  /** Compresses with the reference tool. */
  readonly compress: (plain: Uint8Array) => Uint8Array;
  /** Bytes that may follow the data and decode to nothing. */
  readonly padding: Uint8Array;
  /** Number of mutated files to try. */
  readonly mutations: number;
}

export function describeCodec(name: string, cases: CodecCases, choices = CHOICES): void {
  for (const decoders of choices) describe(`${name}, ${decoders}`, () => describeChoice(cases, decoders));
}

function describeChoice(cases: CodecCases, decoders: DecoderChoice): void {
  const { codec, compress } = cases;
  const options = { ...DEFAULT_DECODING, decoders };
  const plain = samplePlain(700_001);
  const packed = compress(plain);
  const small = compress(samplePlain(300));

  it("detects its own magic and nothing else", () => {
    assert.ok(codec.probe(packed));
    assert.ok(!codec.probe(new Uint8Array(0)));
    assert.ok(!codec.probe(packed.subarray(0, 2)));
    assert.ok(!codec.probe(plain));
    assert.ok(!codec.probe(new Uint8Array(65536)));
  });

  for (const [step, later] of [
    [Number.MAX_SAFE_INTEGER, false],
    [Number.MAX_SAFE_INTEGER, true],
    [4093, false],
    [4093, true],
  ] as const) {
    it(`decodes ${later ? "asynchronous" : "synchronous"} input in chunks of ${step} bytes`, async () => {
      for (const length of [64 * 1024, 1024 * 1024, 1001]) {
        const got = await readAll(codec.decode(new CountedInput(packed, step, later), options), length);
        assert.ok(got.equals(plain));
      }
    });
  }

  it("reads input one byte at a time", async () => {
    const some = samplePlain(3000);
    const got = await readAll(codec.decode(new CountedInput(compress(some), 1), options), 1000);
    assert.ok(got.equals(some));
  });

  it("reads into a buffer of one byte", async () => {
    const some = samplePlain(9000);
    assert.ok((await decodeAll(codec, compress(some), decoders, 1)).equals(some));
  });

  it("decodes an empty file and one of four bytes", async () => {
    assert.equal((await decodeAll(codec, compress(new Uint8Array(0)), decoders)).length, 0);
    const four = Uint8Array.of(1, 2, 3, 4);
    assert.ok((await decodeAll(codec, compress(four), decoders)).equals(four));
  });

  it("decodes concatenated members followed by padding", async () => {
    const file = Buffer.concat([packed, small, cases.padding]);
    const got = await decodeAll(codec, file, decoders);
    assert.ok(got.equals(Buffer.concat([plain, samplePlain(300)])));
  });

  it("rejects a file truncated at any offset", async () => {
    for (let length = 0; length < small.length; length++) {
      await assertCode(decodeAll(codec, small.subarray(0, length), decoders), "FORMAT_CORRUPT");
    }
    for (const missing of [1, 2, 4, 8, 50, 10_000]) {
      const cut = packed.subarray(0, packed.length - missing);
      await assertCode(decodeAll(codec, cut, decoders), "FORMAT_CORRUPT");
    }
  });

  it("rejects a truncated second member", async () => {
    for (let length = 1; length < small.length; length += 3) {
      const file = Buffer.concat([small, small.subarray(0, length)]);
      await assertCode(decodeAll(codec, file, decoders), "FORMAT_CORRUPT");
    }
  });

  it("rejects trailing garbage", async () => {
    for (const junk of ["x", "junk", "a longer piece of junk, of more than a header"]) {
      await assertCode(decodeAll(codec, Buffer.concat([small, Buffer.from(junk)]), decoders), "FORMAT_CORRUPT");
    }
  });

  it("keeps failing after an error", async () => {
    const stream = codec.decode(new CountedInput(small.subarray(0, 20)), options);
    const into = new Uint8Array(1000);
    const drain = async (): Promise<void> => {
      while ((await stream.read(into)) > 0);
    };
    await assertCode(drain(), "FORMAT_CORRUPT");
    await assertCode(drain(), "FORMAT_CORRUPT");
    await stream.close();
  });

  it("closes its input once, whether it was read or not, and may be closed twice", async () => {
    for (const bytesRead of [0, 1, 70_000]) {
      const input = new CountedInput(packed);
      const stream = codec.decode(input, options);
      const into = new Uint8Array(bytesRead);
      for (let filled = 0; filled < bytesRead;) filled += await stream.read(into.subarray(filled));
      await stream.close();
      await stream.close();
      assert.equal(input.closes, 1);
      await assert.rejects(async () => await stream.read(new Uint8Array(1)));
    }
  });

  it("rejects a pending read on close", async () => {
    let answer: ((count: number) => void) | undefined;
    const input: ByteStream = {
      read: () =>
        new Promise((resolve) => {
          answer = resolve;
        }),
      close: () => undefined,
    };
    const stream = codec.decode(input, options);
    const waiting = Promise.resolve(stream.read(new Uint8Array(100)));
    await stream.close();
    answer?.(0);
    await assert.rejects(waiting, /closed/);
  });

  it("rethrows an error of its input unchanged", async () => {
    const failure = new Error("the cable was cut");
    const input: ByteStream = { read: () => Promise.reject(failure), close: () => undefined };
    await assert.rejects(readAll(codec.decode(input, options)), failure);
  });

  it("streams 192 MiB of zeros in less than 120 MiB of memory", async () => {
    const length = 192 * 1024 * 1024;
    const members = Array<Uint8Array>(24).fill(compress(new Uint8Array(length / 24)));
    const stream = codec.decode(new CountedInput(Buffer.concat(members)), options);
    const into = new Uint8Array(256 * 1024);
    const before = process.memoryUsage.rss();
    let total = 0;
    for (;;) {
      const count = await stream.read(into);
      if (count === 0) break;
      total += count;
      if (total % (8 * 1024 * 1024) < count) assert.ok(process.memoryUsage.rss() - before < 120 * 1024 * 1024);
    }
    await stream.close();
    assert.equal(total, length);
  });

  it("gives a FormatError or the original bytes for mutated files", async () => {
    const next = randomBytes(77);
    const some = samplePlain(20_000);
    const whole = Buffer.from(compress(some));
    for (let i = 0; i < cases.mutations; i++) {
      const damaged = Buffer.from(whole);
      for (let changes = 1 + (next() % 3); changes > 0; changes--) {
        const at =
          ((next() << 16) | (next() << 8) | next()) % (i % 2 === 0 ? Math.min(64, whole.length) : whole.length);
        damaged[at] = next();
      }
      try {
        const got = await readAll(codec.decode(new CountedInput(damaged), options));
        assert.ok(got.equals(some), "other bytes than were compressed");
      } catch (error) {
        if (!(error instanceof FormatError)) throw error;
        assert.ok(/^[\x20-\x7e]+$/.test(error.message), error.message);
      }
    }
  });
}
