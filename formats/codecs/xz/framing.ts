/**
 * Writes the framing of an xz stream around blocks: header, index and footer.
 * @see "The .xz File Format" 1.2.0
 */
import { crc32 } from "node:zlib";

export const XZ_MAGIC = "\u00fd7zXZ\0";
export const INDEX_INDICATOR = 0;

/** A block, as the index records it. */
export interface XzRecord {
  /** Header, data and check, without the padding. */
  readonly packed: number;
  readonly decoded: number;
}

export function streamHeader(checkId: number): Uint8Array {
  return Buffer.concat([Buffer.from(XZ_MAGIC, "latin1"), withCrc([0, checkId])]);
}

export function indexAndFooter(records: readonly XzRecord[], checkId: number): Uint8Array {
  const index = Buffer.concat([indexHead(records.length), ...records.map(indexRecord)]);
  return Buffer.concat([index, streamTail(index.length, crc32(index), checkId)]);
}

export function indexHead(records: number): Uint8Array {
  return Uint8Array.of(INDEX_INDICATOR, ...varint(records));
}

export function indexRecord({ packed, decoded }: XzRecord): Uint8Array {
  return Uint8Array.of(...varint(packed), ...varint(decoded));
}

/** What follows the last record of an index with this length and CRC-32 so far: padding, the index's CRC-32, and the footer. */
export function streamTail(length: number, crc: number, checkId: number): Uint8Array {
  const padding = Buffer.alloc(paddingOf(length));
  const tail = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, checkId, 0x59, 0x5a]);
  tail.writeUInt32LE(padding.length === 0 ? crc : crc32(padding, crc));
  tail.writeUInt32LE((length + padding.length) / 4, 8);
  tail.writeUInt32LE(crc32(tail.subarray(8, 14)), 4);
  return Buffer.concat([padding, tail]);
}

export function withCrc(fields: readonly number[]): Uint8Array {
  const bytes = Buffer.from([...fields, 0, 0, 0, 0]);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, fields.length)), fields.length);
  return bytes;
}

export function paddingOf(length: number): number {
  return (4 - (length % 4)) % 4;
}

export function varint(value: number): number[] {
  return value < 0x80 ? [value] : [0x80 + (value % 0x80), ...varint(Math.floor(value / 0x80))];
}
