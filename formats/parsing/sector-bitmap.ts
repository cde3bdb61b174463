/**
 * The bitmap with which a VHD or VHDX marks the sectors of a block that it holds. The rest are the parent's, or zeros.
 */
import { alignUp, copyBytes, SECTOR } from "../helpers/bytes.ts";

export interface SectorBitmap {
  readonly bytes: Uint8Array;
  readonly sectorSize: number;
  /** Which bit of a byte stands for its first sector: the highest in VHD, the lowest in VHDX. */
  readonly firstBit: "highest" | "lowest";
}

/** The sectors in one state from byte `inBlock` of the block on, at most `length` bytes of them. */
export function sectorRun(
  { bytes, sectorSize, firstBit }: SectorBitmap,
  inBlock: number,
  length: number,
): { readonly isPresent: boolean; readonly length: number } {
  const flip = firstBit === "highest" ? 7 : 0;
  const bitOf = (sector: number): number => ((bytes[sector >> 3] ?? 0) >> ((sector & 7) ^ flip)) & 1;
  let sector = Math.floor(inBlock / sectorSize);
  const bit = bitOf(sector);
  while (sector * sectorSize < inBlock + length && bitOf(sector) === bit)
    sector += bytes[sector >> 3] === bit * 0xff ? 8 - (sector & 7) : 1;
  return { isPresent: bit === 1, length: Math.min(length, sector * sectorSize - inBlock) };
}

/** The bytes before each block of a VHD: a bit per sector, in whole sectors. */
export function vhdBitmapLength(blockSize: number): number {
  return alignUp(Math.ceil(blockSize / SECTOR / 8), SECTOR);
}

/**
 * @param stored a bitmap, and the block or its start
 * @param block receives the sectors, with zeros for unwritten ones
 * @returns the number of bytes
 */
export function decodeVhdBlock(stored: Uint8Array, block: Uint8Array): number {
  const data = stored.subarray(vhdBitmapLength(block.length)).subarray(0, block.length);
  copyBytes(block, data);
  clearUnwritten(stored, block.subarray(0, data.length), 0);
  return data.length;
}

/** Zeroes the sectors that a VHD's bitmap marks as unwritten. @param data the block from byte `inBlock` on */
export function clearUnwritten(bytes: Uint8Array, data: Uint8Array, inBlock: number): void {
  const bitmap: SectorBitmap = { bytes, sectorSize: SECTOR, firstBit: "highest" };
  for (let at = 0; at < data.length;) {
    const { isPresent, length } = sectorRun(bitmap, inBlock + at, data.length - at);
    if (!isPresent) data.fill(0, at, at + length);
    at += length;
  }
}
