/**
 * The block allocation table ([MS-VHDX] 2.5): a 64-bit entry per payload block, with its state and host offset.
 *
 * Every `chunk ratio` payload entries are followed by a sector bitmap entry, which only differencing disks use. The
 * table can reach 512 MiB (64 TiB in 1 MiB blocks), so it is read a page at a time and only a few pages are cached.
 *
 * ZERO reads as zeros. NOT_PRESENT, UNDEFINED and UNMAPPED are holes, as in qemu-img; stale data in the file is
 * ignored. State 5 meant UNMAPPED in drafts of the specification, and QEMU still reads it that way. In a
 * differencing disk only NOT_PRESENT shows the parent: the guest has discarded what was in the others.
 */
import { hex, MIB, viewOf } from "../helpers/bytes.ts";
import type { Parsing } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { LruCache } from "../helpers/lru-cache.ts";
import type { HostFile } from "./host-file.ts";
import type { DiskParameters } from "./metadata.ts";
import type { Region } from "./region-table.ts";

const ENTRY_LENGTH = 8;
export const SECTORS_PER_BITMAP = 2 ** 23; // a sector bitmap block has 1 MiB

/** The unit that is read and sorted at once. It maps 128 GiB with 1 MiB blocks, or 4 TiB with Hyper-V's 32 MiB. */
export const BAT_PAGE_LENGTH = MIB;
const ENTRIES_PER_PAGE = BAT_PAGE_LENGTH / ENTRY_LENGTH;
const CACHED_PAGES = 4;
const CACHED_SNAPSHOT_PAGES = 2; // a chain has many; a block and its bitmap may be on different pages

const PAYLOAD_BLOCK_NOT_PRESENT = 0;
export const PAYLOAD_BLOCK_ZERO = 2;
export const PAYLOAD_BLOCK_FULLY_PRESENT = 6;
const PAYLOAD_BLOCK_PARTIALLY_PRESENT = 7;
const SB_BLOCK_PRESENT = 6;
const RESERVED_STATE = 4;
const STATE_MASK = 7;

const TWO_32 = 0x1_0000_0000;
const MAX_HIGH_HALF = 0x1f_ffff; // of an offset up to 2^53 - 1

/** Where a block's bytes are. A sector bitmap divides a `partial` block into data and holes. */
export type BlockKind = "hole" | "zero" | "data" | "partial";

export class Bat {
  readonly blockCount: number;
  readonly #file: HostFile;
  readonly #offset: number;
  readonly #entryCount: number;
  readonly #chunkRatio: number;
  readonly #hasParent: boolean;
  readonly #pages: LruCache<Uint8Array>;

  /**
   * @param start the table's first bytes, up to a page, if they are read already
   * @throws FormatError FORMAT_CORRUPT if the region is too short for the disk
   */
  constructor(file: HostFile, region: Region, disk: DiskParameters, start: Uint8Array | undefined) {
    this.#file = file;
    this.#offset = region.offset;
    this.#chunkRatio = (SECTORS_PER_BITMAP * disk.logicalSectorSize) / disk.blockSize;
    this.blockCount = Math.ceil(disk.virtualSize / disk.blockSize);
    this.#hasParent = disk.parent !== undefined;
    this.#pages = new LruCache(this.#hasParent ? CACHED_SNAPSHOT_PAGES : CACHED_PAGES);
    const last = this.blockCount - 1;
    this.#entryCount = last < 0 ? 0 : (this.#hasParent ? this.#bitmapIndexOf(last) : this.#indexOf(last)) + 1;
    if (this.#entryCount * ENTRY_LENGTH > region.length) {
      throw new FormatError(
        "FORMAT_CORRUPT",
        `the BAT has ${region.length} bytes, but the disk's ${this.blockCount} blocks need ${this.#entryCount * ENTRY_LENGTH}`,
        { remedy: REMEDY.corrupt },
      );
    }
    const firstPage = Math.min(ENTRIES_PER_PAGE, this.#entryCount) * ENTRY_LENGTH;
    if (start !== undefined && start.length >= firstPage) this.#pages.set(0, start.subarray(0, firstPage));
  }

  /** The page that holds the entry of `block`, which must be below `blockCount`. */
  *pageOf(block: number): Parsing<BatPage> {
    const { firstIndex, bytes } = yield* this.#read(this.#indexOf(block));
    const endBlock = this.#blocksBefore(firstIndex + bytes.length / ENTRY_LENGTH);
    return new BatPage(viewOf(bytes), firstIndex, this.#chunkRatio, endBlock, this.#hasParent);
  }

  /**
   * Where in the file the sector bitmap has the bits of a `partial` block.
   * @throws FormatError FORMAT_CORRUPT if its chunk has no bitmap
   */
  *bitmapOf(block: number): Parsing<{ readonly offset: number; readonly length: number }> {
    const index = this.#bitmapIndexOf(block);
    const { firstIndex, bytes } = yield* this.#read(index);
    const at = (index - firstIndex) * ENTRY_LENGTH;
    if (((bytes[at] ?? 0) & STATE_MASK) !== SB_BLOCK_PRESENT) {
      throw new FormatError("FORMAT_CORRUPT", `block ${block} is partially present, but has no sector bitmap`, {
        remedy: REMEDY.corrupt,
      });
    }
    const length = SECTORS_PER_BITMAP / 8 / this.#chunkRatio;
    return { offset: hostOffsetAt(viewOf(bytes), at, block) + (block % this.#chunkRatio) * length, length };
  }

  *#read(index: number): Parsing<{ readonly firstIndex: number; readonly bytes: Uint8Array }> {
    const number = Math.floor(index / ENTRIES_PER_PAGE);
    const firstIndex = number * ENTRIES_PER_PAGE;
    let bytes = this.#pages.get(number);
    if (bytes === undefined) {
      const length = Math.min(ENTRIES_PER_PAGE, this.#entryCount - firstIndex) * ENTRY_LENGTH;
      bytes = yield* this.#file.read(this.#offset + firstIndex * ENTRY_LENGTH, length);
      this.#pages.set(number, bytes);
    }
    return { firstIndex, bytes };
  }

  #bitmapIndexOf(block: number): number {
    return Math.floor(block / this.#chunkRatio) * (this.#chunkRatio + 1) + this.#chunkRatio;
  }

  #indexOf(block: number): number {
    return block + Math.floor(block / this.#chunkRatio);
  }

  /** How many payload blocks have their entries before that index. */
  #blocksBefore(index: number): number {
    return Math.min(this.blockCount, index - Math.floor(index / (this.#chunkRatio + 1)));
  }
}

/** A part of the table, in memory. */
export class BatPage {
  /** The first block whose entry is beyond this page. */
  readonly endBlock: number;
  readonly #view: DataView;
  readonly #firstIndex: number;
  readonly #chunkRatio: number;
  readonly #hasParent: boolean;

  constructor(view: DataView, firstIndex: number, chunkRatio: number, endBlock: number, hasParent: boolean) {
    this.#hasParent = hasParent;
    this.#view = view;
    this.#firstIndex = firstIndex;
    this.#chunkRatio = chunkRatio;
    this.endBlock = endBlock;
  }

  /** @throws FormatError FORMAT_CORRUPT for a state that this disk must not have */
  kindOf(block: number): BlockKind {
    const state = this.#view.getUint8(this.#at(block)) & STATE_MASK;
    if (state === PAYLOAD_BLOCK_FULLY_PRESENT) return "data";
    if (state === PAYLOAD_BLOCK_ZERO) return "zero";
    if (state === PAYLOAD_BLOCK_PARTIALLY_PRESENT && this.#hasParent) return "partial";
    if (state === RESERVED_STATE || state === PAYLOAD_BLOCK_PARTIALLY_PRESENT) {
      const what =
        state === RESERVED_STATE ? "a reserved state" : "partially present, which is valid only in a differencing disk";
      throw new FormatError("FORMAT_CORRUPT", `block ${block} is in state ${state}: ${what}`, {
        remedy: REMEDY.corrupt,
      });
    }
    return this.#hasParent && state !== PAYLOAD_BLOCK_NOT_PRESENT ? "zero" : "hole";
  }

  /**
   * The host offset of a block of kind `data` or `partial`; a multiple of 1 MiB.
   * @throws FormatError FORMAT_CORRUPT beyond 2^53
   */
  hostOffsetOf(block: number): number {
    return hostOffsetAt(this.#view, this.#at(block), block);
  }

  /**
   * Returns the first block after `block` with a different state, but at most `end` or the end of the page. It avoids a
   * division per block, because an empty 64 TiB disk is a single run of 67 million entries.
   */
  endOfRun(block: number, end: number): number {
    const limit = Math.min(end, this.endBlock);
    const state = this.#view.getUint8(this.#at(block)) & STATE_MASK;
    let next = block;
    while (next < limit) {
      const chunkEnd = Math.min(limit, next - (next % this.#chunkRatio) + this.#chunkRatio);
      let at = this.#at(next);
      for (; next < chunkEnd; next++, at += ENTRY_LENGTH) {
        if ((this.#view.getUint8(at) & STATE_MASK) !== state) return next;
      }
    }
    return next;
  }

  #at(block: number): number {
    return (block + Math.floor(block / this.#chunkRatio) - this.#firstIndex) * ENTRY_LENGTH;
  }
}

function hostOffsetAt(view: DataView, at: number, block: number): number {
  const high = view.getUint32(at + 4, true);
  const low = view.getUint32(at, true);
  if (high > MAX_HIGH_HALF) {
    throw new FormatError(
      "FORMAT_CORRUPT",
      `block ${block} has the out-of-range host offset ${hex(high)}${low.toString(16).padStart(8, "0")}`,
    );
  }
  return high * TWO_32 + (low - (low % MIB));
}
