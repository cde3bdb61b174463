/**
 * The changed parts of a disk, as a bitmap of limited size. A block is copied whole if any of it has changed, which is
 * harmless, because the export has the whole disk.
 */
import { KIB } from "../../../formats/helpers/bytes.ts";
import type { PieceRange } from "../../io/piece-queue.ts";

const MIN_BLOCK_SIZE = 4 * KIB;

/** A bitmap of 8 MiB. Disks above 256 GiB get larger blocks: 64 KiB at 4 TiB. */
const MAX_BLOCKS = 2 ** 26;

export class ChangedBlocks {
  /** The bytes in all changed blocks. */
  length = 0;
  readonly #size: number;
  readonly #blockSize: number;
  readonly #count: number;
  readonly #words: Int32Array;

  /** @param alignment of the ranges, a power of two */
  constructor(size: number, alignment: number) {
    this.#size = size;
    this.#blockSize = Math.max(MIN_BLOCK_SIZE, alignment, 2 ** Math.ceil(Math.log2(size / MAX_BLOCKS)));
    this.#count = Math.ceil(size / this.#blockSize);
    this.#words = new Int32Array(Math.ceil(this.#count / 32));
  }

  add({ start, end }: PieceRange): void {
    const limit = this.#blockAfter(end);
    for (let block = Math.floor(start / this.#blockSize); (block = this.#next(false, block, limit)) < limit; block++) {
      this.#words[block >> 5] = (this.#words[block >> 5] ?? 0) | (1 << (block & 31));
      this.length += this.#startOf(block + 1) - this.#startOf(block);
    }
  }

  /** The changed or the unchanged ranges that reach into `within`, in ascending order. Neighbours are merged. */
  *ranges(isChanged = true, within: PieceRange = { start: 0, end: this.#size }): Generator<PieceRange, undefined> {
    const limit = this.#blockAfter(within.end);
    let block = Math.floor(within.start / this.#blockSize);
    while ((block = this.#next(isChanged, block, limit)) < limit) {
      const start = this.#startOf(block);
      block = this.#next(!isChanged, block, limit);
      yield { start, end: this.#startOf(block) };
    }
  }

  /** The first block from `block` on that is changed, or that is not; `limit` if there is none before it. */
  #next(isChanged: boolean, from: number, limit: number): number {
    for (let block = from; block < limit; block = (block | 31) + 1) {
      const word = this.#words[block >> 5] ?? 0;
      const rest = (isChanged ? word : ~word) >>> (block & 31);
      if (rest !== 0) return Math.min(limit, block + 31 - Math.clz32(rest & -rest));
    }
    return limit;
  }

  #blockAfter(end: number): number {
    return Math.min(this.#count, Math.ceil(end / this.#blockSize));
  }

  #startOf(block: number): number {
    return Math.min(this.#size, block * this.#blockSize);
  }
}
