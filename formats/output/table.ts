/**
 * The description of a format whose blocks are appended at their first write, and mapped by a table.
 *
 * The file has the format's own structures, then blocks without gaps, and perhaps further structures. The importer places the
 * blocks and remembers where they are. It asks for the structures once, after the last block.
 */
import type { FinishedDisk } from "./finished-disk.ts";

export interface Table {
  /** A power of two, from 4 KiB. */
  readonly blockSize: number;
  /** What the file has directly before each block. Its length is whole sectors. */
  readonly blockPrefix?: Uint8Array;
  /**
   * The room before the first block, for the header and all tables of a disk of this size, which may be 0. Whole sectors,
   * and a multiple of `blockSize` if the entries count blocks from the start of the file. The start moves only by whole blocks.
   */
  dataStart(size: number): number;
  /**
   * Everything but the blocks. The parts must not overlap, and what they leave out reads as zeros.
   * Those from `image.end` on must come last, and cannot call `image.blocks`.
   * @throws FormatError if the file outgrows the format
   */
  structures(image: TableImage): Iterable<Structure>;
  /** Only for a format whose tables must lie among its blocks, as qcow2's do. */
  readonly inlineTables?: InlineTables;
}

/** The bytes need to stay valid only until the next structure is taken. */
export type Structure = readonly [hostOffset: number, bytes: Uint8Array];

/** A file whose blocks have all been written. */
export interface TableImage extends FinishedDisk {
  /** Where the blocks begin: at `dataStart(size)`, or for a disk of unknown size at the first block from there on, if it has any. */
  readonly start: number;
  /** Where the blocks end. */
  readonly end: number;
  /** The blocks that the file has, in disk order. Any other block is zeros. */
  blocks(): Iterable<StoredBlock>;
  /** With `inlineTables`: the host offset of each, or 0. */
  readonly tables: ArrayLike<number>;
}

export interface StoredBlock {
  /** The block's number on the disk. */
  readonly index: number;
  /** Where its data is, after any prefix. */
  readonly hostOffset: number;
  /** Less than the block size if it is compressed. */
  readonly length: number;
}

export const INLINE_ENTRY_SIZE = 8;

/**
 * Second-level tables of one block each, which the importer appends before the first block that they map. Their entries are
 * zeros for a missing block. Such a format may be compressed; its blocks never move then, so `start` may be below `dataStart(size)`.
 */
export interface InlineTables {
  /** 0 for a missing block. */
  hostOffsetAt(table: DataView, at: number): number;
  /** May include padding. */
  lengthAt(table: DataView, at: number): number;
  setEntry(table: DataView, at: number, hostOffset: number, length: number): void;
  /** Compresses a block that had to wait for the end, on Node.js's thread pool. The result lies in the block's own memory. */
  readonly compress?: ((block: Uint8Array) => Promise<Uint8Array>) | undefined;
}
