/**
 * Collects data extents in batches, and splits a remote image's batch into jobs that each fetch one contiguous run.
 *
 * Host order turns many clusters into one HTTP range, in whatever order the guest wrote them. Checkpoints count these
 * jobs, so an image must always yield the same ones.
 */
import type { Stored } from "../../../formats/disk-format.ts";
import { ITEM, ITEM_FIELDS, PLAIN, setItem, type FileJob } from "./job.ts";

/** At most this many extents are collected before they are turned into jobs. A full batch takes 3.5 MiB of memory. */
export const MAX_BATCH = 65_536;

/** The most bytes that one job reads. Only a single encoded extent can exceed it. */
export const RUN_LENGTH = 2 * 1024 * 1024;

/** The most bytes that one job downloads. It is less than RUN_LENGTH, because every connection buffers that much. */
export const REMOTE_RUN_LENGTH = 1024 * 1024;

/**
 * The most bytes that one job reads of compressed extents. It is less than RUN_LENGTH, because every thread buffers
 * that much, and extra reads cost little next to decoding.
 */
export const ENCODED_RUN_LENGTH = 1024 * 1024;

/** Reading through a gap up to this length is cheaper than a second read. */
const MAX_READ_GAP = 64 * 1024;

export interface DataExtent {
  readonly offset: number;
  readonly length: number;
  readonly stored: Exclude<Stored, { encoding: "inline" }>;
}

export class JobPlanner {
  readonly #hostSize: number;
  readonly #runLength: number;
  readonly #items: Float64Array;
  #count = 0;

  /**
   * @param hostSize  length of the image file; no job reads past it
   * @param runLength the most bytes one job reads of plain extents
   */
  constructor(hostSize: number, runLength = RUN_LENGTH, batchRows = MAX_BATCH) {
    this.#items = new Float64Array(batchRows * ITEM_FIELDS);
    this.#hostSize = hostSize;
    this.#runLength = runLength;
  }

  get isFull(): boolean {
    return this.#count * ITEM_FIELDS === this.#items.length;
  }

  add(extent: DataExtent): void {
    setItem(this.#items, this.#count, extent);
    this.#count += 1;
  }

  /** Yields the batch's jobs in host order, and leaves the planner empty. */
  *jobs(): Generator<FileJob> {
    let run = new ReadGroup(this.#hostSize, this.#runLength);
    for (const item of this.cutItems(this.#runLength, this.hostOrder())) {
      if (!run.takes(item)) {
        yield run.job();
        run = new ReadGroup(this.#hostSize, this.#runLength);
      }
      run.add(item);
    }
    if (!run.isEmpty) yield run.job();
  }

  /**
   * Yields the batch as rows that each fit into a job, and leaves the planner empty. A row is valid until the next one.
   * @param order default: as the extents were added
   */
  *cutItems(runLength = this.#runLength, order?: Uint32Array): Generator<Float64Array> {
    // Reuse one array for all extents, since an object for each would grow the heap by megabytes.
    const item = new Float64Array(ITEM_FIELDS);
    for (let index = 0; index < this.#count; index++) {
      for (let at = 0, isLast = false; !isLast; at += runLength) {
        isLast = this.#copyItem(order?.[index] ?? index, at, runLength, item);
        yield item;
      }
    }
    this.#count = 0;
  }

  /**
   * Fills `item` with the part of the extent in `row` that starts `at` bytes into it. A plain extent is cut into
   * items of at most `runLength` bytes; an encoded extent is always one item.
   * @returns whether this is the extent's last item
   */
  #copyItem(row: number, at: number, runLength: number, item: Float64Array): boolean {
    for (let field = 0; field < ITEM_FIELDS; field++) item[field] = this.#items[row * ITEM_FIELDS + field] ?? 0;
    const length = item[ITEM.length] ?? 0;
    if (item[ITEM.encoding] !== PLAIN || length <= runLength) return true;
    item[ITEM.offset] = (item[ITEM.offset] ?? 0) + at;
    item[ITEM.storedAt] = (item[ITEM.storedAt] ?? 0) + at;
    item[ITEM.length] = item[ITEM.storedLength] = Math.min(runLength, length - at);
    return at + runLength >= length;
  }

  hostOrder(): Uint32Array {
    const order = new Uint32Array(this.#count);
    let sorted = true;
    let previous = -1;
    for (let row = 0; row < this.#count; row++) {
      order[row] = row;
      const at = this.#items[row * ITEM_FIELDS + ITEM.storedAt] ?? 0;
      if (at < previous) sorted = false;
      previous = at;
    }
    const at = (row: number): number => this.#items[row * ITEM_FIELDS + ITEM.storedAt] ?? 0;
    return sorted ? order : order.sort((a, b) => at(a) - at(b));
  }
}

/** A group of extents that are fetched with a single read. */
class ReadGroup {
  readonly #hostSize: number;
  readonly #runLength: number;
  readonly #fields: number[] = [];
  #start = 0;
  #end = 0;

  constructor(hostSize: number, runLength: number) {
    this.#hostSize = hostSize;
    this.#runLength = runLength;
  }

  get isEmpty(): boolean {
    return this.#fields.length === 0;
  }

  takes(item: Float64Array): boolean {
    if (this.isEmpty) return true;
    const start = item[ITEM.storedAt] ?? 0;
    const end = start + (item[ITEM.storedLength] ?? 0);
    // Extents are sorted by host offset, but `item` can still start before this run. That happens if its extent
    // overlaps a long extent in the file: the long extent was cut into items, and this run starts at a later item.
    if (start < this.#start) return false;
    const longest = item[ITEM.encoding] === PLAIN ? this.#runLength : ENCODED_RUN_LENGTH;
    return start - this.#end <= MAX_READ_GAP && Math.max(end, this.#end) - this.#start <= longest;
  }

  add(item: Float64Array): void {
    const start = item[ITEM.storedAt] ?? 0;
    const end = start + (item[ITEM.storedLength] ?? 0);
    if (this.isEmpty) this.#start = start;
    this.#end = Math.max(this.#end, end);
    for (let field = 0; field < ITEM_FIELDS; field++) this.#fields.push(item[field] ?? 0);
  }

  job(): FileJob {
    const items = new Float64Array(this.#fields);
    const end = Math.min(this.#end, this.#hostSize);
    return { input: { offset: this.#start, length: Math.max(0, end - this.#start) }, items };
  }
}
