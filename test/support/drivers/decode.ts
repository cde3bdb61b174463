/** Feeds bytes to a codec, and collects what it decodes. */
import assert from "node:assert/strict";
import { DEFAULT_DECODING, type Codec, type DecoderChoice } from "../../../formats/codecs/codec.ts";
import { FormatError } from "../../../formats/errors.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { randomBytes } from "../builders/base-disk.ts";

export const CHOICES: readonly DecoderChoice[] = ["auto", "portable"];

/** Disk-like data: a mix of random, compressible and zero blocks. */
export function samplePlain(length: number, seed = 5): Uint8Array {
  const next = randomBytes(seed);
  const plain = new Uint8Array(length);
  for (let at = 0; at < length; at += 4096) {
    const piece = plain.subarray(at, at + 4096);
    const kind = next() % 3;
    for (let i = 0; i < piece.length; i++)
      piece[i] = kind === 0 ? next() : kind === 1 ? (i * 31 + at / 4096) & 0x3f : 0;
  }
  return plain;
}

/** An in-memory stream that counts its reads and closes. */
export class CountedInput implements ByteStream {
  reads = 0;
  closes = 0;
  readonly #bytes: Uint8Array;
  readonly #step: number;
  readonly #later: boolean;
  #at = 0;

  constructor(bytes: Uint8Array, step = Number.MAX_SAFE_INTEGER, later = false) {
    this.#bytes = bytes;
    this.#step = step;
    this.#later = later;
  }

  read(into: Uint8Array): number | Promise<number> {
    this.reads++;
    const count = Math.min(this.#step, into.length, this.#bytes.length - this.#at);
    into.set(this.#bytes.subarray(this.#at, this.#at + count));
    this.#at += count;
    return this.#later ? Promise.resolve(count) : count;
  }

  close(): void {
    this.closes++;
  }
}

/** Reads a stream to EOF through a shared buffer of `length` bytes, and closes it. */
export async function readAll(stream: ByteStream, length = 64 * 1024, limit = 64 * 1024 * 1024): Promise<Buffer> {
  const into = new Uint8Array(new SharedArrayBuffer(length + 8), 4, length);
  const pieces: Buffer[] = [];
  let total = 0;
  try {
    for (;;) {
      const answer = stream.read(into);
      const count = typeof answer === "number" ? answer : await answer;
      assert.ok(Number.isInteger(count) && count >= 0 && count <= length, `read answered ${count}`);
      if (count === 0) break;
      total += count;
      assert.ok(total <= limit, "more output than the test allows");
      pieces.push(Buffer.from(into.slice(0, count)));
    }
    assert.equal(await stream.read(into), 0, "a read after EOF returns 0");
  } finally {
    await stream.close();
    await stream.close();
  }
  return Buffer.concat(pieces);
}

export function decodeAll(codec: Codec, bytes: Uint8Array, decoders: DecoderChoice, length?: number): Promise<Buffer> {
  return readAll(codec.decode(new CountedInput(bytes), { ...DEFAULT_DECODING, decoders }), length);
}

export async function assertCode(promise: Promise<unknown>, code: string, message?: RegExp): Promise<void> {
  await assert.rejects(promise, (error: unknown) => {
    if (!(error instanceof FormatError)) throw error;
    assert.equal(error.code, code, error.message);
    if (message !== undefined) assert.match(`${error.message}. ${error.remedy ?? ""}`, message);
    return true;
  });
}
