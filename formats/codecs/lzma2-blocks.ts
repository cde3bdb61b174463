/**
 * Reframes raw LZMA2 as an xz stream, so that liblzma decodes it in parallel. 7-Zip resets the dictionary between the parts that
 * its threads compress; each part becomes an xz block with its sizes in the header, which liblzma's threads require.
 * @see "The .xz File Format" 1.2.0
 */
import { crc32 } from "node:zlib";
import { readFully } from "../byte-stream.ts";
import type { ByteStream } from "../byte-stream.ts";
import { MIB } from "../bytes.ts";
import { corruptData, trailingData, truncatedData } from "./errors.ts";

/** Decoded bytes. Shorter parts are joined, which bounds the index. */
const MIN_BLOCK = MIB;
/** Decoded bytes. A longer part gets no sizes and is decoded by one thread, without being held. */
const MAX_BLOCK = 16 * MIB;
const MAX_CHUNK = 6 + 64 * 1024;

const END = 0;
const STORED_WITH_RESET = 1;
const STORED = 2;
const LZMA = 0x80;
const LZMA_WITH_PROPERTIES = 0xc0;
const LZMA_WITH_RESET = 0xe0;

/** No check: the archive has its own CRC. */
const STREAM_FLAGS = [0, 0];

/** @param dictionary LZMA2's property byte */
export function lzma2AsXz(input: ByteStream, dictionary: number): ByteStream {
  const frames = xzFrames(input, dictionary);
  let pending: Uint8Array = new Uint8Array(0);
  return {
    async read(into) {
      while (pending.length === 0) {
        const next = await frames.next();
        if (next.done === true) return 0;
        pending = next.value;
      }
      const part = pending.subarray(0, into.length);
      into.set(part);
      pending = pending.subarray(part.length);
      return part.length;
    },
    close: () => input.close(),
  };
}

async function* xzFrames(input: ByteStream, dictionary: number): AsyncGenerator<Uint8Array> {
  yield Buffer.concat([Buffer.from("\xfd7zXZ\0", "latin1"), withCrc(STREAM_FLAGS)]);
  const buffer = Buffer.allocUnsafeSlow(MAX_BLOCK + MAX_CHUNK);
  const records: number[] = [];
  let blocks = 0;
  let control = await readControl(input);
  for (; control !== END; blocks++) {
    let header: Uint8Array | undefined;
    let [held, packed, decoded] = [0, 1, 0];
    do {
      const chunk = await readChunk(input, control, buffer.subarray(held));
      held += chunk.packed;
      packed += chunk.packed;
      decoded += chunk.decoded;
      control = await readControl(input);
      if (Math.max(packed, decoded) <= MAX_BLOCK) continue;
      if (header === undefined) yield (header = blockHeader(dictionary, []));
      yield buffer.subarray(0, held);
      held = 0;
    } while (control !== END && !(decoded >= MIN_BLOCK && resetsDictionary(control)));
    if (header === undefined) yield (header = blockHeader(dictionary, [packed, decoded]));
    yield buffer.subarray(0, held);
    // LZMA2's end marker, and the block's padding.
    yield new Uint8Array(1 + paddingOf(packed));
    records.push(...varint(header.length + packed), ...varint(decoded));
  }
  if ((await readFully(input, new Uint8Array(1))) > 0) throw trailingData("7z");
  yield indexAndFooter([0, ...varint(blocks), ...records]);
}

function resetsDictionary(control: number): boolean {
  return control === STORED_WITH_RESET || control >= LZMA_WITH_RESET;
}

async function readControl(input: ByteStream): Promise<number> {
  const byte = Buffer.alloc(1);
  await readExactly(input, byte);
  return byte.readUInt8();
}

/** Copies a chunk with its header to `into`; the result is its two sizes. */
async function readChunk(
  input: ByteStream,
  control: number,
  into: Buffer,
): Promise<{ readonly packed: number; readonly decoded: number }> {
  if (control > STORED && control < LZMA) throw corruptData("7z", "an LZMA2 chunk has an unknown type");
  const isStored = control < LZMA;
  const headerLength = isStored ? 3 : control < LZMA_WITH_PROPERTIES ? 5 : 6;
  into[0] = control;
  await readExactly(input, into.subarray(1, headerLength));
  const decoded = (isStored ? 0 : (control & 0x1f) << 16) + into.readUInt16BE(1) + 1;
  const packed = headerLength + (isStored ? decoded : into.readUInt16BE(3) + 1);
  await readExactly(input, into.subarray(headerLength, packed));
  return { packed, decoded };
}

async function readExactly(input: ByteStream, into: Uint8Array): Promise<void> {
  if ((await readFully(input, into)) < into.length) throw truncatedData("7z");
}

/** @param sizes packed and decoded, or none */
function blockHeader(dictionary: number, sizes: readonly number[]): Uint8Array {
  const fields = padded([0, sizes.length === 0 ? 0 : 0xc0, ...sizes.flatMap(varint), 0x21, 1, dictionary]);
  fields[0] = fields.length / 4;
  return withCrc(fields);
}

function indexAndFooter(fields: readonly number[]): Uint8Array {
  const index = withCrc(padded(fields));
  const footer = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, ...STREAM_FLAGS, 0x59, 0x5a]);
  footer.writeUInt32LE(index.length / 4 - 1, 4);
  footer.writeUInt32LE(crc32(footer.subarray(4, 10)));
  return Buffer.concat([index, footer]);
}

function withCrc(fields: readonly number[]): Uint8Array {
  const bytes = Buffer.from([...fields, 0, 0, 0, 0]);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, fields.length)), fields.length);
  return bytes;
}

function padded(fields: readonly number[]): number[] {
  return [...fields, ...new Uint8Array(paddingOf(fields.length))];
}

function paddingOf(length: number): number {
  return (4 - (length % 4)) % 4;
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [0x80 + (value % 0x80), ...varint(Math.floor(value / 0x80))];
}
