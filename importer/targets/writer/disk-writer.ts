/**
 * The objects that write a disk. They live on the target's thread, and the main thread calls them through writer-handle.ts.
 *
 * A `Storage` stores bytes at their offsets, so it is also the writer of a raw disk. The writer of another format wraps one.
 */
import type { FinishedDisk } from "../../../formats/output/finished-disk.ts";
import type { Range } from "../range-set.ts";

/** The place in an open file that holds the same bytes. */
export interface Origin {
  readonly fd: number;
  readonly offset: number;
}

/** Data for the disk. */
export interface Piece {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The bytes are one whole block, as the format's encoder gives it. */
  readonly isCompressed?: boolean;
  /** Set if the bytes should be reflinked from there. */
  readonly origin?: Origin | undefined;
}

/** A `FinishedDisk` as plain data. Its UUIDs are derived from `seed`, a hash of the disk and of the file's name. */
export type DiskSummary = Omit<FinishedDisk, "uuid"> & { readonly seed?: Uint8Array | undefined };

/** A finished file's length, and the CRC-32 of each range that holds the format's own structures. */
export interface FinishedFile {
  readonly length: number;
  readonly structures: readonly { readonly offset: number; readonly length: number; readonly crc: number }[];
}

/** Offsets are those of the disk. Calls come one at a time, may return a promise, and throw TargetError. */
export interface DiskWriter extends Partial<Disposable> {
  /** Keeps no reference to the bytes. @returns true if they were reflinked */
  write(bytes: Uint8Array, offset: number, origin?: Origin): unknown;
  /** Takes a compressed block. */
  store?(bytes: Uint8Array, offset: number): unknown;
  /**
   * Makes a range read as zeros without being sent them.
   * @param mayAllocate if false, only a method that frees the range's space is tried
   * @returns false if the caller must write the zeros
   */
  zero?(range: Range, mayAllocate: boolean): boolean;
  /** Waits for the writes in flight, which complete in any order. */
  drain(): unknown;
  /** Sets the final length, after the last write of an image. */
  resize(size: number): unknown;
  /** Writes the format's own structures. */
  finish?(disk: DiskSummary): Promise<FinishedFile>;
  /** Makes all writes durable. */
  flush(): unknown;
}

/** Every call blocks until it is done. */
export interface Storage extends DiskWriter {
  write(bytes: Uint8Array, offset: number, origin?: Origin): boolean;
  /** Sees all earlier writes. What lies past the end reads as zeros. */
  read<Bytes extends Uint8Array>(into: Bytes, offset: number): Bytes;
  drain(): void;
  resize(size: number): void;
  flush(): void;
  /** Ends all writing, and leaves a descriptor open. It never throws. */
  [Symbol.dispose](): void;
}
