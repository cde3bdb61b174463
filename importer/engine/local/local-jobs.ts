/**
 * Groups a local image's extents into jobs. Those of a used image are scattered over its file, so a job may need many
 * reads. They fill one buffer, in which neighbours on the disk usually end up as neighbours.
 */
import { KIB } from "../../../formats/helpers/bytes.ts";
import type { Span } from "../../io/pieces.ts";
import { ITEM, ITEM_FIELDS, itemField, PLAIN } from "../jobs/job.ts";
import { ENCODED_RUN_LENGTH, RUN_LENGTH } from "../jobs/planner.ts";

/** Limits the reads of one job. */
export const MAX_ROWS = 512;

/** A shorter gap is read through. A whole cluster of the usual size is not, since another job will read it. */
const GAP_LIMIT = 64 * KIB;
/** A gap may hold other jobs' clusters, which are then read twice. So a job's gaps are at most this share of its data. */
const GAP_SHARE = 1 / 8;

/** A range of the image file, and where it goes in the job's buffer. */
export interface PlacedRead extends Span {
  readonly position: number;
}

export interface LocalJob {
  readonly items: Float64Array;
  /** Where each row's stored bytes start in the buffer. */
  readonly positions: Uint32Array;
  /** In file order. */
  readonly reads: readonly PlacedRead[];
  /** The length of the buffer. Only a single encoded extent can make it exceed RUN_LENGTH. */
  readonly length: number;
}

/**
 * @param cutItems rows of a job, in the order of writing
 * @param hostSize length of the image file; no job reads past it
 * @param fileOrder the items are sorted by their place in the file, so no other job of their batch reads their gaps
 */
export function* localJobs(
  cutItems: Iterable<Float64Array>,
  hostSize: number,
  runLength = RUN_LENGTH,
  fileOrder = false,
): Generator<LocalJob> {
  const items = new Float64Array(MAX_ROWS * ITEM_FIELDS);
  let [rows, length, hostEnd] = [0, 0, 0];
  for (const item of cutItems) {
    const start = itemField(item, 0, ITEM.storedAt);
    // The row of an extent that the file cuts short is short too. Otherwise it would get the next read's bytes.
    const stored = Math.max(0, Math.min(itemField(item, 0, ITEM.storedLength), hostSize - start));
    const gap = start > hostEnd && start - hostEnd < GAP_LIMIT ? start - hostEnd : 0;
    const longest = item[ITEM.encoding] === PLAIN ? runLength : Math.min(runLength, ENCODED_RUN_LENGTH);
    if (rows === MAX_ROWS || (rows > 0 && length + gap + stored > longest)) {
      yield placeReads(items.slice(0, rows * ITEM_FIELDS), runLength, fileOrder);
      rows = 0;
    }
    length = rows === 0 ? stored : length + gap + stored;
    hostEnd = start + stored;
    items.set(item, rows * ITEM_FIELDS);
    items[rows++ * ITEM_FIELDS + ITEM.storedLength] = stored;
  }
  if (rows > 0) yield placeReads(items.slice(0, rows * ITEM_FIELDS), runLength, fileOrder);
}

const UNPLACED = -1;

type Read = { -readonly [Key in keyof PlacedRead]: number };

/** Joins rows that are close in the file into one read, and places the reads in the order of their first rows. */
function placeReads(items: Float64Array, runLength: number, fileOrder: boolean): LocalJob {
  const startOf = (row: number): number => itemField(items, row, ITEM.storedAt);
  const lengthOf = (row: number): number => itemField(items, row, ITEM.storedLength);
  const positions = new Uint32Array(items.length / ITEM_FIELDS);
  const rows = Array.from(positions.keys()).filter((row) => lengthOf(row) > 0);
  const reads: Read[] = [];
  const readOfRow = new Map<number, Read>();
  const stored = rows.reduce((sum, row) => sum + lengthOf(row), 0);
  let roomForGaps = Math.min(runLength - stored, fileOrder ? Infinity : stored * GAP_SHARE);
  for (const row of rows.toSorted((a, b) => startOf(a) - startOf(b))) {
    let read = reads.at(-1);
    const gap = read === undefined ? Infinity : Math.max(0, startOf(row) - read.offset - read.length);
    if (read !== undefined && gap < GAP_LIMIT && gap <= roomForGaps) roomForGaps -= gap;
    else reads.push((read = { offset: startOf(row), length: 0, position: UNPLACED }));
    read.length = Math.max(read.length, startOf(row) + lengthOf(row) - read.offset);
    readOfRow.set(row, read);
  }
  let length = 0;
  for (const row of rows) {
    const read = readOfRow.get(row) as Read;
    if (read.position === UNPLACED) [read.position, length] = [length, length + read.length];
    positions[row] = read.position + startOf(row) - read.offset;
  }
  return { items, positions, reads, length };
}
