/**
 * The metadata and signature blocks that OpenWrt's fwtool appends to a gzipped image.
 *
 * Each block ends in 16 big-endian bytes: "FWx0", the uninverted CRC-32 of the whole file before them, a type, and the
 * block's length including these bytes. The signature itself is not verified.
 */
import { crc32 } from "node:zlib";
import { hasMagic, KIB, viewOf } from "../../helpers/bytes.ts";

export const MAX_OPENWRT_LENGTH = 128 * KIB;

const TRAILER_LENGTH = 16;

/**
 * @param bytes   the rest of the file
 * @param crc     CRC-32 of the file before `bytes`
 * @param padding zeros before `bytes`, which may be the start of the first block
 */
export function isOpenWrtTrailer(bytes: Uint8Array, crc: number, padding: number): boolean {
  const view = viewOf(bytes);
  let end = bytes.length;
  while (end > 0) {
    const at = end - TRAILER_LENGTH;
    if (at < 0 || !hasMagic(bytes, "FWx0", at)) return false;
    const length = view.getUint32(at + 12);
    if (length < TRAILER_LENGTH || view.getInt32(at + 4) !== ~crc32(bytes.subarray(0, at), crc)) return false;
    end -= length;
  }
  return -end <= padding;
}
