/**
 * A shared buffer divided into slots. The main thread reads a stream into them, and workers write from them without a copy.
 */

import { PAGE, pageStart } from "../../system/page-aligned.ts";

/** Length of a slot; raw announces a stream in steps of the same length. */
export const SLOT_LENGTH = 1024 * 1024;

export class Slab {
  readonly memory: SharedArrayBuffer;
  readonly bytes: Buffer;
  readonly #first: number;
  readonly #free: number[];

  /** @param memory that of an earlier slab of this size, which nothing uses any more */
  constructor(slots: number, memory = new SharedArrayBuffer(slots * SLOT_LENGTH + PAGE)) {
    this.memory = memory;
    this.bytes = Buffer.from(this.memory);
    this.#first = pageStart(this.bytes);
    // Taken from the end: ascending, so that neighbours in the stream are often neighbours in memory.
    this.#free = Array.from({ length: slots }, (_, i) => slots - 1 - i);
  }

  /** A free slot's number, or undefined while all are in use. */
  take(): number | undefined {
    return this.#free.pop();
  }

  get hasFree(): boolean {
    return this.#free.length > 0;
  }

  release(slot: number): void {
    this.#free.push(slot);
  }

  /** Position of its first byte in the slab. */
  positionOf(slot: number): number {
    return this.#first + slot * SLOT_LENGTH;
  }

  view(slot: number): Buffer {
    return this.bytes.subarray(this.positionOf(slot), this.positionOf(slot + 1));
  }
}
