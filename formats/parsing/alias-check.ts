/**
 * Rejects tables in which two blocks have the same host offset. In formats that forbid this, it is either corruption or
 * a way for a small file to cause unbounded work.
 */
import { alignUp, hex, SECTOR } from "../helpers/bytes.ts";
import type { DiskImage, Extent } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";

const PAGE_BITS = 32_768;
/** 8 MiB of bitmap, which covers 4 TiB of 64 KiB blocks. Beyond that the bitmap is cleared. */
const MAX_PAGES = 2048;

/** A sparse bitmap of the file. Blocks that do not overlap start in different cells of their size. */
export class HostBitmap {
  readonly #pages = new Map<number, Uint8Array>();

  /** @throws FormatError FORMAT_CORRUPT if the cell is taken */
  claim(hostOffset: number, cellSize: number): void {
    const cell = Math.floor(hostOffset / cellSize);
    const [number, bit] = [Math.floor(cell / PAGE_BITS), cell % PAGE_BITS];
    let page = this.#pages.get(number);
    if (page === undefined) {
      if (this.#pages.size === MAX_PAGES) this.#pages.clear();
      this.#pages.set(number, (page = new Uint8Array(PAGE_BITS / 8)));
    }
    const [byte, mask] = [page[bit >> 3] ?? 0, 1 << (bit & 7)];
    if ((byte & mask) !== 0) throw aliased(hostOffset);
    page[bit >> 3] = byte | mask;
  }
}

/** Returns a check for one pass over the image. The pass must visit each range of the disk at most once. */
export function aliasCheck({ exclusiveBlockSize: blockSize, virtualSize = 0 }: DiskImage): (extent: Extent) => void {
  const bitmap = new HostBitmap();
  return (extent) => {
    const stored = extent.kind === "data" ? extent.stored : undefined;
    if (blockSize === undefined || stored?.encoding === "inline") return;
    // A VHD's block may begin with unwritten sectors.
    const hostOffset = extent.kind === "zero" ? extent.hostOffset : stored?.offset;
    if (hostOffset === undefined) return;
    const { offset, length } = extent;
    // The last block may be stored short and so share a cell with another; it is not checked.
    for (let at = alignUp(offset, blockSize); at < offset + length && at + blockSize <= virtualSize; at += blockSize) {
      bitmap.claim(hostOffset + at - offset, (stored?.encoding ?? "plain") === "plain" ? blockSize : SECTOR);
    }
  };
}

function aliased(hostOffset: number): FormatError {
  return new FormatError(
    "FORMAT_CORRUPT",
    `several table entries of the image point to the same host offset, ${hex(hostOffset)}`,
    { remedy: REMEDY.corrupt },
  );
}
