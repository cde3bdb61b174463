/**
 * Reads the decoded size of an xz file's last stream from its index.
 * @see "The .xz File Format" 1.2.0, 2.1.2 and 4
 */
import { crc32 } from "node:zlib";
import type { SeekableFile } from "../../helpers/byte-stream.ts";
import { hasMagic, MIB } from "../../helpers/bytes.ts";

const FOOTER_LENGTH = 12;
const CRC_LENGTH = 4;
/** Enough for half a million blocks. */
const MAX_INDEX_LENGTH = 4 * MIB;

/** @returns undefined unless the file ends with an intact index. The decoder reports any damage. */
export async function sizeFromIndex(file: SeekableFile): Promise<number | undefined> {
  const end = file.size - FOOTER_LENGTH;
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
  let [size, field, weight] = [0, 0, 1];
  for (const byte of fields) {
    if (field > 1 && field % 2 === 1) size += (byte & 0x7f) * weight;
    if (byte >= 0x80) weight *= 0x80;
    else [field, weight] = [field + 1, 1];
  }
  return Number.isSafeInteger(size) ? size : undefined;
}
