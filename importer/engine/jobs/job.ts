/**
 * A job is a thread's unit of work: extents to decode, with their stored bytes.
 *
 * Jobs are sent between threads, so they are typed arrays with one row of ITEM_FIELDS numbers per extent.
 */
import type { EncodedStored, Extent, Stored } from "../../../formats/disk-format.ts";
import type { Span } from "../../io/pieces.ts";

/** Columns of a row. */
export const ITEM = {
  encoding: 0,
  /** Virtual offset. */
  offset: 1,
  length: 2,
  /** Host offset of the extent's stored bytes. */
  storedAt: 3,
  storedLength: 4,
  decodedLength: 5,
  skip: 6,
} as const;
export const ITEM_FIELDS = 7;

/**
 * On a target that does not start zeroed, runs of zeros shorter than this are written like data. Longer runs are
 * reported to the target, which zeroes them itself.
 */
export const MIN_ZERO_RANGE = 64 * 1024;

export const PLAIN = 0;
/** A row stores its encoding as an index into this list. */
export const ENCODINGS: readonly ("plain" | EncodedStored["encoding"])[] = [
  "plain",
  "deflate",
  "zlib",
  "zstd",
  "vmdk-grain",
  "vhd-block",
];

export interface Job {
  /** Shared memory, which stays unchanged until the job has ended. Other memory is transferred to the job's decoder. */
  readonly bytes: Uint8Array;
  readonly items: Float64Array;
  /** Where each row's stored bytes start in `bytes`. This is no column of `items`, because checkpoints hash those. */
  readonly positions: Uint32Array;
  /** Asks for `crc` in the result. */
  readonly needsCrc?: boolean;
}

/** A job whose input, a contiguous range of the image file, is still to be downloaded. */
export interface FileJob {
  readonly input: Span;
  readonly items: Float64Array;
}

export interface JobResult {
  /**
   * [virtual offset, length] pairs of the ranges that held only zeros and were not written. Empty if the target starts
   * zeroed.
   */
  readonly zeroRanges: readonly number[];
  /** The CRC-32 of the job's decoded bytes, in row order. Present if the job has `needsCrc`. */
  readonly crc?: number | undefined;
}

/** A job for data that is in memory already. */
export function inlineJob(bytes: Uint8Array, offset: number): Job {
  const [items, { length }] = [new Float64Array(ITEM_FIELDS), bytes];
  setItem(items, 0, { offset, length, stored: { encoding: "plain", offset: 0, length } });
  return { bytes: new Uint8Array(bytes), items, positions: Uint32Array.of(0) };
}

export function setItem(
  items: Float64Array,
  row: number,
  item: { readonly offset: number; readonly length: number; readonly stored: Exclude<Stored, { encoding: "inline" }> },
  storedLength: number = item.stored.length,
): void {
  const { stored } = item;
  const at = row * ITEM_FIELDS;
  items[at + ITEM.encoding] = ENCODINGS.indexOf(stored.encoding);
  items[at + ITEM.offset] = item.offset;
  items[at + ITEM.length] = item.length;
  items[at + ITEM.storedAt] = stored.offset;
  items[at + ITEM.storedLength] = storedLength;
  items[at + ITEM.decodedLength] = stored.encoding === "plain" ? storedLength : stored.decodedLength;
  items[at + ITEM.skip] = stored.encoding === "plain" ? 0 : stored.skip;
}

/** The extent that `setItem` has stored. */
export function itemExtent(items: Float64Array, row: number): Extent {
  const field = (column: number): number => itemField(items, row, column);
  const place = { offset: field(ITEM.storedAt), length: field(ITEM.storedLength) };
  const stored: Stored =
    field(ITEM.encoding) === PLAIN
      ? { ...place, encoding: "plain" }
      : {
          ...place,
          encoding: itemEncoding(items, row),
          decodedLength: field(ITEM.decodedLength),
          skip: field(ITEM.skip),
        };
  return { kind: "data", offset: field(ITEM.offset), length: field(ITEM.length), stored };
}

/** A VHD's block is encoded, but not compressed: it only needs its bitmap applied. */
export function hasRow({ items }: Job, kind: "encoded" | "compressed"): boolean {
  for (let at = ITEM.encoding; at < items.length; at += ITEM_FIELDS)
    if (items[at] !== PLAIN && (kind === "encoded" || ENCODINGS[items[at] as number] !== "vhd-block")) return true;
  return false;
}

/** Where on the disk the job's data starts. */
export function lowestOffset({ items }: FileJob): number {
  return items.reduce(
    (lowest, value, at) => (at % ITEM_FIELDS === ITEM.offset ? Math.min(lowest, value) : lowest),
    Infinity,
  );
}

export function itemField(items: Float64Array, row: number, column: number): number {
  return items[row * ITEM_FIELDS + column] ?? 0;
}

/** The encoding of row `row`; not for PLAIN rows. */
export function itemEncoding(items: Float64Array, row: number): EncodedStored["encoding"] {
  const name = ENCODINGS[itemField(items, row, ITEM.encoding)];
  if (name === undefined || name === "plain") throw new Error(`row ${row} is not encoded`);
  return name;
}
