/**
 * A shared buffer divided into slots. The main thread reads a stream into them, and workers write from them without a
 * copy.
 */

import { PAGE, pageStart } from "../../system/page-aligned.ts";

/** The length of a slot. The raw format's scan reports a stream's extents in steps of the same length. */
export const SLOT_LENGTH = 1024 * 1024;

export class Slab {
  readonly memory: SharedArrayBuffer;
  readonly bytes: Buffer;
  readonly #first: number;
  readonly #free: number[];

  /** @param memory the memory of an earlier slab of the same size, which must no longer be in use */
  constructor(slots: number, memory = new SharedArrayBuffer(slots * SLOT_LENGTH + PAGE)) {
    this.memory = memory;
    this.bytes = Buffer.from(this.memory);
    this.#first = pageStart(this.bytes);
    // `take` pops from the end, so slots are used in ascending order, and bytes that are adjacent in the stream are
    // often adjacent in memory.
    this.#free = Array.from({ length: slots }, (_, i) => slots - 1 - i);
  }

  /** Takes a free slot and returns its number, or undefined if all slots are in use. */
  take(): number | undefined {
    return this.#free.pop();
  }

  get hasFree(): boolean {
    return this.#free.length > 0;
  }

  release(slot: number): void {
    this.#free.push(slot);
  }

  /** The position of the slot's first byte in the slab. */
  positionOf(slot: number): number {
    return this.#first + slot * SLOT_LENGTH;
  }

  view(slot: number): Buffer {
    return this.bytes.subarray(this.positionOf(slot), this.positionOf(slot + 1));
  }
}
