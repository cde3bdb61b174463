/**
 * Reads the decoded size of an xz file from the indexes of its streams.
 * @see "The .xz File Format" 1.2.0, 2.1.2 and 4
 */
import { crc32 } from "node:zlib";
import type { SeekableFile } from "../../helpers/byte-stream.ts";
import { alignUp, hasMagic, MIB } from "../../helpers/bytes.ts";

const FOOTER_LENGTH = 12;
const HEADER_LENGTH = 12;
const CRC_LENGTH = 4;
/** Enough for half a million blocks. */
const MAX_INDEX_LENGTH = 4 * MIB;

/** Bounds the time. */
const MAX_STREAMS = 1024;

/** @returns undefined unless every stream ends with an intact index, without padding. The decoder reports any damage. */
export async function sizeFromIndex(file: SeekableFile): Promise<number | undefined> {
  let [end, size] = [file.size, 0];
  for (let streams = 0; end > 0 && streams < MAX_STREAMS; streams++) {
    const stream = await streamBefore(file, end);
    if (stream === undefined) return undefined;
    [end, size] = [stream.start, size + stream.size];
  }
  return end === 0 && Number.isSafeInteger(size) ? size : undefined;
}

async function streamBefore(
  file: SeekableFile,
  streamEnd: number,
): Promise<{ start: number; size: number } | undefined> {
  const end = streamEnd - FOOTER_LENGTH;
  if (end < 0) return undefined;
  const footer = Buffer.alloc(FOOTER_LENGTH);
  await file.readAt(footer, end);
  const length = (footer.readUInt32LE(4) + 1) * 4;
  if (!hasMagic(footer, "YZ", 10) || length > Math.min(end, MAX_INDEX_LENGTH)) return undefined;
  const index = Buffer.alloc(length);
  await file.readAt(index, end - length);
  const fields = index.subarray(0, -CRC_LENGTH);
  if (crc32(fields) !== index.readUInt32LE(fields.length)) return undefined;
  // After the indicator and the count, each block has a stored and a decoded size. The padding adds only zeros.
  let [start, size, field, value, weight] = [end - length - HEADER_LENGTH, 0, 0, 0, 1];
  for (const byte of fields) {
    value += (byte & 0x7f) * weight;
    weight *= 0x80;
    if (byte >= 0x80) continue;
    if (field > 1 && field % 2 === 1) size += value;
    else if (field > 1) start -= alignUp(value, 4);
    [field, value, weight] = [field + 1, 0, 1];
  }
  return { start, size };
}
