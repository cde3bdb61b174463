/**
 * Splits a bzip2 file at the 48-bit markers that start a block or end a stream. Markers are not byte-aligned, and
 * compressed data can contain one by chance, so only decoding tells whether a segment is a whole block.
 */
import type { ByteStream } from "../../helpers/byte-stream.ts";

export const BLOCK_MARKER = 0x3141_5926_5359; // the digits of pi
export const END_MARKER = 0x1772_4538_5090; // the digits of its square root
export const MARKER_BITS = 48;

/** A block has at most 900,001 symbols of 20 bits, and its tables. */
const MAX_SEGMENT = 2.5 * 1024 * 1024;
const READ_LENGTH = 256 * 1024;
/** The bytes that an unaligned marker touches. */
const MARKER_BYTES = 7;

export interface Segment {
  /** Undefined for the start of the file. */
  readonly marker: number | undefined;
  /** The bit offset of the marker in `bytes`, 0 to 7. */
  readonly start: number;
  /** The bit offset of the next marker in `bytes`. Undefined if none follows within MAX_SEGMENT: the last segment. */
  readonly end: number | undefined;
  /** Includes the next marker. */
  readonly bytes: Uint8Array;
}

/** After the last segment, `input` is positioned after its bytes. */
export async function* splitAtMarkers(input: ByteStream): AsyncGenerator<Segment, undefined> {
  const candidates = candidateTable();
  const buffer = Buffer.allocUnsafeSlow(MAX_SEGMENT + READ_LENGTH);
  let marker: number | undefined;
  // `start` and `searchFrom` are bit offsets in the buffer; `length` counts its bytes.
  let [start, searchFrom, length] = [0, 0, 0];
  for (;;) {
    const first = start >> 3;
    const end = findMarker(buffer.subarray(0, length), searchFrom, candidates);
    if (end !== undefined) {
      const bytes = Buffer.from(buffer.subarray(first, (end >> 3) + MARKER_BYTES));
      yield { marker, start: start & 7, end: end - first * 8, bytes };
      [marker, start, searchFrom] = [readBits(buffer, end, MARKER_BITS), end, end + 1];
      continue;
    }
    searchFrom = Math.max(searchFrom, (length - MARKER_BYTES + 1) * 8) - first * 8;
    buffer.copyWithin(0, first, length);
    [start, length] = [start & 7, length - first];
    const count = length > MAX_SEGMENT ? 0 : await input.read(buffer.subarray(length, length + READ_LENGTH));
    if (count === 0) break;
    length += count;
  }
  yield { marker, start, end: undefined, bytes: buffer.subarray(0, length) };
}

/** Joins two segments that a false marker separates. */
export function joinSegments(first: Segment, second: Segment): Segment {
  const shared = first.bytes.length - MARKER_BYTES;
  return {
    ...first,
    end: second.end === undefined ? undefined : shared * 8 + second.end,
    bytes: Buffer.concat([first.bytes.subarray(0, shared), second.bytes]),
  };
}

/** The segment as the start of a stream of its own: a header with the largest block size, then its bits, byte-aligned. */
export function asStream({ start, bytes }: Segment): Uint8Array {
  const length = bytes.length - (start === 0 ? 0 : 1);
  const stream = Buffer.allocUnsafeSlow(4 + length);
  stream.write("BZh9");
  for (let i = 0; i < length; i++) stream[4 + i] = ((bytes[i] ?? 0) << start) | ((bytes[i + 1] ?? 0) >> (8 - start));
  return stream;
}

/** Reads up to 53 bits, most significant first. Bits past the end are zero. */
export function readBits(bytes: Uint8Array, offset: number, count: number): number {
  let value = 0;
  for (let bit = offset; bit < offset + count; bit++) {
    value = value * 2 + (((bytes[bit >> 3] ?? 0) >> (7 - (bit & 7))) & 1);
  }
  return value;
}

/** The bit offset of the first marker at or after `from`. */
function findMarker(bytes: Uint8Array, from: number, candidates: Uint8Array): number | undefined {
  for (let at = from >> 3; at + MARKER_BYTES <= bytes.length; at++) {
    if (candidates[((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0)] === 0) continue;
    for (let bit = Math.max(from, at * 8); bit < (at + 1) * 8; bit++) {
      const value = readBits(bytes, bit, MARKER_BITS);
      if (value === BLOCK_MARKER || value === END_MARKER) return bit;
    }
  }
  return undefined;
}

/** Flags the values that the second and third byte of a marker can have, at any alignment. */
function candidateTable(): Uint8Array {
  const table = new Uint8Array(1 << 16);
  for (const marker of [BLOCK_MARKER, END_MARKER]) {
    for (let shift = 0; shift < 8; shift++) table[Math.floor(marker / 2 ** (24 + shift)) & 0xffff] = 1;
  }
  return table;
}
