/**
 * Zeroes a range of a device before a raw stream's data is written to it, so that one request covers many short holes.
 * Nothing past the disk's end may be zeroed, and that end is unknown, so the range is read from the stream first.
 */
import { alignDown, SECTOR } from "../../../formats/helpers/bytes.ts";
import { MAX_TAIL_GAP, TAIL_LENGTH } from "../../../formats/disk-format.ts";
import { splitZeros } from "../../io/zero-search.ts";
import type { DiskOutlet } from "../disk-outlet.ts";
import { MIN_ZERO_RANGE } from "../jobs/job.ts";
import { SLOT_LENGTH, type Slab } from "../jobs/slab.ts";
import type { StreamBuffer } from "./stream-buffer.ts";

/**
 * How many slots are read ahead before the device range that they cover is zeroed. It must be less than the total
 * number of slots. The last slots read are left out of that range, because they may hold a fixed VHD's gap and footer.
 */
const SLOTS_AHEAD = 12;

export class StreamZeroAhead {
  readonly #buffer: StreamBuffer;
  readonly #slab: Slab;
  readonly #waitForSlot: () => Promise<void>;
  #end = 0;

  constructor(buffer: StreamBuffer, slab: Slab, waitForSlot: () => Promise<void>) {
    this.#buffer = buffer;
    this.#slab = slab;
    this.#waitForSlot = waitForSlot;
  }

  /** Zeroes the device from `start` on if that saves requests. Called before data is written there. */
  async before(start: number, outlet: DiskOutlet): Promise<void> {
    const { zeros } = outlet;
    if (zeros?.wantsAhead !== true || start < this.#end || !this.#hasShortHole(start)) return;
    const buffer = this.#buffer;
    while (!buffer.ended && buffer.position < start + SLOTS_AHEAD * SLOT_LENGTH)
      await buffer.advance(this.#waitForSlot, SLOT_LENGTH, SLOTS_AHEAD);
    this.#end = Math.max(start, alignDown(Math.max(0, buffer.position - MAX_TAIL_GAP - TAIL_LENGTH), SLOT_LENGTH));
    // A gap has only zeros, so any later data belongs to the disk too.
    const beforeFooter = alignDown(Math.max(0, buffer.position - TAIL_LENGTH), SLOT_LENGTH);
    outlet.checkFits(this.#hasDataBefore(beforeFooter) ? beforeFooter : this.#end);
    await zeros.ahead([start, this.#end]);
  }

  /** Whether the sector that ends at `end` is buffered, and is not all zeros. */
  #hasDataBefore(end: number): boolean {
    const slot = this.#buffer.slotAt(end - 1);
    if (slot === undefined || slot.isUnwritten) return false;
    const bytes = this.#slab.view(slot.number).subarray(0, end - slot.start);
    return bytes.subarray(-SECTOR).some((byte) => byte !== 0);
  }

  /**
   * Whether the slot at `offset` mixes data with zeros. Only then does zeroing ahead help: solid data needs no zeroing,
   * and all-zero slots merge into long ranges anyway.
   */
  #hasShortHole(offset: number): boolean {
    const slot = this.#buffer.slotAt(offset);
    if (slot === undefined || slot.isUnwritten) return false;
    const bytes = this.#slab.view(slot.number).subarray(0, slot.end - slot.start);
    let found = false;
    splitZeros(bytes, slot.start, (from, to, isZero) => {
      found ||= isZero && to - from >= MIN_ZERO_RANGE && to - from < bytes.length;
    });
    return found;
  }
}
