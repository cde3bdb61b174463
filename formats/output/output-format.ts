/**
 * The interface of a format that decant writes. Like a parser it does no I/O. Sizes and offsets are in bytes.
 */
import type { Compression } from "../codecs/cluster-encoder.ts";
import type { DecoderChoice } from "../codecs/codec.ts";
import type { DiskFormat } from "../disk-format.ts";
import type { FinishedDisk } from "./finished-disk.ts";
import type { FormatOption } from "./options.ts";
import type { Table } from "./table.ts";

export interface OutputFormat {
  /** The value of `-O`, and the name of the parser that reads the result. */
  readonly name: DiskFormat["name"];
  /** The value of `-o subformat`, by which formats of one name differ. The first of them in the registry is the default. */
  readonly subformat?: string;
  /** What messages call it, after "a". */
  readonly title: string;
  /** Without the dot. */
  readonly suffix: string;
  /** The largest disk that other programs open. */
  maxSize(options: FormatOptions): number;
  /** The disk grows to a multiple of this size. With 1, it may be empty or end inside a sector. */
  readonly sizeUnit: number;
  /** The sector sizes that the file can state, the usual one first. Absent if only the VM's configuration decides. */
  readonly sectorSizes?: readonly [number, ...number[]];
  /** Whether it calls `uuid` of the finished disk, for which all data is hashed. */
  readonly hasUuid?: boolean;
  /** qemu-img's creation options (`-o`). */
  readonly options: Readonly<Record<string, FormatOption>>;
  /** Says why these values cannot be combined. */
  conflictIn?(options: FormatOptions, compression: Compression | undefined): string | undefined;
  /** Absent if the format is never compressed. */
  readonly compression?: BlockCompression;
  readonly layout: FlatLayout | TableLayout | SequentialLayout;
}

/** Has a value for each of the format's options. */
export type FormatOptions = Readonly<Record<string, string>>;

export interface BlockEncoder {
  /** The result is valid until the next call, and at most a sixteenth longer than the block. */
  encode(block: Uint8Array): Uint8Array;
  /** Frees native memory. */
  close?(): void;
}

/** Blocks are compressed one by one, on all threads. Blocks of zeros are left out, and the last one is padded with zeros. */
interface BlockCompression {
  /** The first is the default. */
  readonly types: readonly [Compression["type"], ...Compression["type"][]];
  /** Whether it needs no `-c`. */
  readonly isAlways?: boolean;
  /** A power of two, up to 2 MiB. */
  blockSize(options: FormatOptions): number;
  /** Called once in each thread. */
  openEncoder(compression: Compression, libraries: DecoderChoice): BlockEncoder;
}

/** Placed, in any order: each byte lies at its offset on the disk. */
export interface FlatLayout {
  readonly kind: "flat";
  /** What follows the disk. */
  readonly trailer?: (disk: FinishedDisk) => Uint8Array;
}

/** Placed, in any order: blocks are appended at their first write, and a table maps them. */
interface TableLayout {
  readonly kind: "table";
  open(options: FormatOptions, compression?: Compression): Table;
}

/** Encoded in disk order, from the file's first byte to its last. */
interface SequentialLayout {
  readonly kind: "sequential";
  /** Whether the head has the same length for every size. A stream of unknown size then needs no temporary disk. */
  readonly hasFixedHead?: boolean;
  /** @param fileName as in `FinishedDisk`, but empty for a pipe */
  open(options: FormatOptions, fileName: string): Encoder;
}

/** Bytes, which need to stay valid only until the next chunk is taken, or a number of zeros. */
export type Chunk = Uint8Array | number;

/** The file consists of the chunks of `head`, of each call of `data`, and of `tail`. The size is already rounded. */
export interface Encoder {
  /** With `hasFixedHead`, it may be called with 0 first, and again after `tail`. */
  head(size: number): Iterable<Chunk>;
  /**
   * Called with ascending offsets. What it does not get reads as zeros.
   * @param bytes one compressed block if the output is compressed. Otherwise a range of any length and alignment, which depend
   *   on the source and must not change the file.
   * @throws FormatError if the file outgrows the format
   */
  data(bytes: Uint8Array, offset: number): Iterable<Chunk>;
  tail(disk: FinishedDisk): Iterable<Chunk>;
}
