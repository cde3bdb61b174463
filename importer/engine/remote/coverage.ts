/**
 * Tells how far a disk is covered from its start by disjoint ranges that arrive in any order. It counts bytes for a fixed
 * number of blocks, so its memory does not grow with fragmentation.
 */
import { alignUp, KIB } from "../../../formats/helpers/bytes.ts";

const MAX_BLOCKS = 65_536;

export class Coverage {
  readonly #size: number;
  readonly #blockLength: number;
  readonly #counts = new Float64Array(MAX_BLOCKS);
  #end = 0;

  constructor(size: number) {
    this.#size = size;
    this.#blockLength = alignUp(Math.max(1, Math.ceil(size / MAX_BLOCKS)), 64 * KIB);
  }

  /** Every byte before this offset has been added. It advances by whole blocks. */
  get end(): number {
    return this.#end;
  }

  add(start: number, end: number): void {
    const length = this.#blockLength;
    for (let block = Math.floor(start / length); block * length < end; block++) {
      const added = Math.min(end, (block + 1) * length) - Math.max(start, block * length);
      this.#counts[block] = (this.#counts[block] ?? 0) + added;
    }
    while (this.#end < this.#size) {
      const whole = Math.min(length, this.#size - this.#end);
      if (this.#counts[this.#end / length] !== whole) return;
      this.#end += whole;
    }
  }
}
