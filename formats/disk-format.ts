/**
 * The disk format interface, and the rules for parsers.
 *
 * A parser is a generator. It yields the range of the image file that it needs and receives exactly those bytes; it
 * never opens, seeks or waits. So one parser serves local files, HTTP ranges and streams, and a test can drive it from
 * an array. Host offsets are positions in the image file; virtual offsets (plain `offset`) are positions on the guest's
 * disk. All are in bytes, and ranges are half open.
 */
import type { Remedy } from "./remedy.ts";
import type { Severity, WarningCode } from "./warning-codes.ts";

/** How many bytes at the start and at the end of a file are used to detect its format. */
export const HEAD_LENGTH = 64 * 1024;
export const TAIL_LENGTH = 512;

/** The most zeros between a fixed VHD's disk and its footer. Azure's old uploaders added one block of a dynamic VHD. */
export const MAX_TAIL_GAP = 2 * 1024 * 1024;

/** Bytes of the image file that a parser needs next. */
export interface Need {
  /** Host offset. */
  readonly offset: number;
  /** From 1 to MAX_NEED_LENGTH. The parser enforces the limit. */
  readonly length: number;
  /**
   * Lets the driver return fewer bytes, or none, at the end of the file. Without it the driver stops and reports a
   * truncated file as FORMAT_INVALID; the error is not thrown into the generator.
   */
  readonly shortAtEnd?: true;
  /**
   * Only in `scan`: these bytes may be announced as an extent later. Without it a streaming driver discards them after
   * delivery, so no extent may include them.
   */
  readonly peek?: true;
}

/** The maximum length of a Need, which bounds the drivers' buffers. The largest structure is a 2 MiB L2 table. */
export const MAX_NEED_LENGTH = 4 * 1024 * 1024;

/** A generator that yields Needs, receives their bytes (valid only until its next yield), and returns a T. */
export type Parsing<T> = Generator<Need, T, Uint8Array>;

/** Where an extent's bytes lie in the image file, and how they are encoded there. */
export type Stored =
  | { readonly encoding: "plain"; readonly offset: number; readonly length: number }
  | EncodedStored
  | { readonly encoding: "inline"; readonly bytes: Uint8Array };

/** A VMDK grain's marker: its sector on the disk (64 bits), then the length of its zlib data (32 bits). */
export const GRAIN_MARKER_LENGTH = 12;

export interface EncodedStored {
  /**
   * `deflate` is raw, `zlib` has its two-byte header, `vmdk-grain` is a grain marker and then zlib, and
   * `vhd-block` is a sector bitmap and then plain sectors.
   */
  readonly encoding: "deflate" | "zlib" | "zstd" | "vmdk-grain" | "vhd-block";
  /** Host offset. */
  readonly offset: number;
  /** An upper bound: the encoded data may end earlier, and so may the file. */
  readonly length: number;
  /** The decompressed length: one cluster or grain. */
  readonly decodedLength: number;
  /** The extent is decoded[skip, skip + extent.length). */
  readonly skip: number;
}

/**
 * A range of the disk. A `hole` is unallocated and a `zero` is allocated; both read as zeros. Preallocated space keeps
 * its host offset, as `qemu-img map` shows it. Extents in a list are ascending and disjoint.
 */
export type Extent = {
  /** Which image of a backing chain it comes from; default 0. */
  readonly depth?: number;
} & (
  | { readonly kind: "hole" | "zero"; readonly offset: number; readonly length: number; readonly hostOffset?: number }
  | { readonly kind: "data"; readonly offset: number; readonly length: number; readonly stored: Stored }
);

/** A warning or note. */
export interface Warning {
  readonly code: WarningCode;
  readonly message: string;
  /** Continues the message, for the audiences that can follow it. */
  readonly advice?: Remedy | undefined;
  /** Overrides that of the code, for the few codes that have several. */
  readonly severity?: Severity;
}

/** As qemu-img names them. */
export const FORMAT_NAMES = ["raw", "qcow2", "vmdk", "vpc", "vhdx", "vdi", "parallels"] as const;

export interface DiskFormat {
  readonly name: (typeof FORMAT_NAMES)[number];
  /**
   * @param head the first HEAD_LENGTH bytes of the file, or all of it
   * @param tail the last TAIL_LENGTH bytes where they are known (a fixed VHD is known by its footer)
   */
  probe(head: Uint8Array, tail: Uint8Array | undefined): boolean;
  /**
   * Reads the headers.
   * @param hostSize length of the file; undefined for a stream of unknown length
   * @throws FormatError as the format's own file says
   */
  open(hostSize: number | undefined): Parsing<DiskImage>;
  /** Like `open`, for an image whose holes leave what lies below it. Reads only the first HEAD_LENGTH bytes. */
  openOverlay?(hostSize: number | undefined): Parsing<OverlayImage>;
  /** Lists the other files that the image needs, if any. `open` rejects such images. */
  links?(hostSize: number): Parsing<Links | undefined>;
  /** What the headers tell qemu-img, also those of an overlay. @param name the file's own name */
  info?(hostSize: number, name: string): Parsing<HeaderInfo>;
  /** Of a format whose snapshots record their parent's identity. */
  readonly snapshots?: {
    /** Matches the names of the format's files. */
    readonly imageName: RegExp;
    /** Matches the names that hypervisors give to snapshots. */
    readonly snapshotName: RegExp;
    /** What a snapshot of this image records. */
    identify(hostSize: number): Parsing<Identity>;
  };
}

/** With the keys of `qemu-img info --output=json`. File names are untrusted. */
export interface HeaderInfo {
  readonly "cluster-size"?: number | undefined;
  readonly "backing-filename"?: string | undefined;
  readonly "backing-filename-format"?: string | undefined;
  readonly "format-specific"?: { readonly type: string; readonly data: object };
}

/** File names are untrusted. */
export type Links =
  | { readonly kind: "overlay"; readonly image: DiskImage; readonly parent: ParentLink }
  | { readonly kind: "extents"; readonly extents: readonly ExtentLink[]; readonly parent: ParentLink | undefined };

export type ParentLink = BackingLink | SnapshotLink;

/** A parent that is known by its path alone. */
interface BackingLink {
  readonly name: string;
  readonly format: string | undefined;
  readonly identity?: undefined;
}

/** A parent in the child's own format. */
export interface SnapshotLink {
  /** Its paths on the hypervisor's host, if the format records any. */
  readonly names: readonly string[];
  readonly identity: Identity;
}

export interface Identity {
  /** Printable, such as `CID 0badcafe`. Two identities are of one image if they share an entry. */
  readonly ids: readonly string[];
  /** Changes with every write, but the hypervisor also leaves it stale when it merges snapshots, so it is only a hint. */
  readonly revision?: string | undefined;
  /** Every new disk has it, so it does not tell images apart. */
  readonly isDefault?: boolean;
}

export interface ExtentLink {
  /** The extent's virtual size in bytes. */
  readonly size: number;
  /** Undefined for an extent of zeros. `open` sees the file from `offset` on. */
  readonly file:
    | {
        readonly name: string;
        /** The file to open instead, if no file is called `name`. */
        readonly otherName?: string | undefined;
        readonly offset: number;
        readonly open: (hostSize: number) => Parsing<DiskImage>;
      }
    | undefined;
}

export interface DiskImage {
  readonly format: DiskFormat["name"];
  /** The guest's disk size in bytes; undefined only for a raw stream of unknown length. */
  readonly virtualSize: number | undefined;
  /** Short phrases for `inspect`: `cluster size 64 KiB`, `compression zstd`. */
  readonly features: readonly string[];
  /** Warnings and notes. */
  readonly warnings: readonly Warning[];
  /** The block size that qemu-img reports, for a format without `info`. */
  readonly clusterSize?: number;
  /** The block size, for formats in which two blocks must not share a host offset. See alias-check.ts. */
  readonly exclusiveBlockSize?: number;
  /**
   * Random access: returns the extents of [offset, offset + length), ascending, contiguous and clipped to the range.
   * The result may cover only a prefix of the range, but has at least one extent, which starts at `offset`. Adjacent
   * holes, adjacent zeros and plain data that is also contiguous in the file are merged. Drivers may run many calls at
   * once.
   * The range must lie inside the virtual size and not be empty.
   */
  extents(offset: number, length: number): Parsing<readonly Extent[]>;
  /** Like `extents`, but leaves the metadata inside each block to the decoder, which saves a download one request per block. */
  wholeBlocks?(offset: number, length: number): Parsing<readonly Extent[]>;
  /** Of a format whose tables lie between its data: lists them, so that a download can take each as it comes by. */
  tables?(): Parsing<DiskTables>;
  /**
   * Single pass: requests metadata in ascending host order where the file allows, and announces (yields) each extent as
   * soon as its location is known, which may be before or after the stream has passed its data. One announcement has at
   * most MAX_ANNOUNCED extents. Ranges that are never announced are holes. The generator receives bytes after a Need
   * and undefined after extents. It returns once everything is announced; the driver then reads the remaining data.
   * @param arrived how much of the stream the driver has read
   */
  scan(
    arrived?: () => number,
  ): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined>;
}

export interface OverlayImage {
  readonly image: DiskImage & { readonly virtualSize: number };
  /** The backing file's name, if the image has one. Untrusted. */
  readonly parent: string | undefined;
}

/** An image's tables, ascending in the file. */
export interface DiskTables {
  readonly count: number;
  /** Where a table lies in the file, and the range of the disk for which `extents` reads it. */
  readonly at: (index: number) => {
    readonly offset: number;
    readonly length: number;
    readonly maps: { readonly offset: number; readonly length: number };
  };
  /** The ranges of the disk that have no table. */
  readonly holes: () => Iterable<Extent>;
}

/** The maximum number of extents in one announcement of `scan` or one result of `extents`. */
export const MAX_ANNOUNCED = 8192;
