/**
 * The part of a stream that is in memory. It fills slots, tracks which bytes an extent or table has claimed, and moves
 * unclaimed bytes to the hold before a slot is reused.
 */
import { readSparse, type ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { fillZeros } from "../../../formats/helpers/bytes.ts";
import type { Extent } from "../../../formats/disk-format.ts";
import type { Hold } from "./hold.ts";
import { SLOT_LENGTH, type Slab } from "../jobs/slab.ts";

/**
 * Bytes that no extent or table covers yet stay in their slot until this many more slots are read, and then move to the
 * hold. In most formats their table has arrived by then.
 */
const RECENT_SLOTS = 4;

/** A raw disk looks further ahead, for a fixed VHD's gap and footer. */
const RECENT_RAW_SLOTS = 5;

/**
 * A compressed cluster's stored length is rounded up to sectors, so up to this many of its last bytes may belong to the
 * next cluster.
 */
export const MAX_SHARED_TAIL = 511;

/**
 * A sparse stream reports zeros by their length instead of delivering them. Consecutive reports are merged into one
 * slot. These two constants limit the reports per `advance` call, and the bytes per report.
 */
const MAX_MERGED_REPORTS = 256;
const MAX_REPORTED_ZEROS = 1024 * SLOT_LENGTH;

const ZEROS: Uint8Array = new Uint8Array(4096);

/** Where a compressed cluster lies on the disk. */
type Cluster = Pick<Extent, "offset" | "length">;

export interface LiveSlot {
  readonly number: number;
  /** Host offset of its first byte. */
  readonly start: number;
  /** Host offset of the slot's end. A slot of merged zeros can span more than SLOT_LENGTH. */
  end: number;
  /** Position of its first byte in the slab. */
  readonly slabAt: number;
  /**
   * The ranges that an extent or table uses, as [start, end, compressed cluster]. Keyed by start, since several extents may
   * share a cluster.
   */
  readonly claimed: Map<number, readonly [number, number, Cluster | undefined]>;
  /** True if the slot stands for zeros only, and its memory has not been filled with them. */
  isUnwritten: boolean;
  /** The number of jobs that still need the slot's bytes. */
  users: number;
  retired: boolean;
}

export class StreamBuffer {
  /** Bytes of the stream read so far. */
  position = 0;
  ended = false;
  /** Whether bytes that no extent or table uses yet are moved to the hold. False after the scan: they are dropped. */
  holding = true;
  /** Lets one slot stand for more zeros than fit in it. Set for a raw disk, where nothing reads those zeros again. */
  mergesZeros = false;
  readonly #stream: ByteStream;
  readonly #slab: Slab;
  readonly #hold: Hold;
  readonly #recent: LiveSlot[] = [];
  #live: LiveSlot[] = [];

  constructor(stream: ByteStream, slab: Slab, hold: Hold) {
    this.#stream = stream;
    this.#slab = slab;
    this.#hold = hold;
  }

  /**
   * Reads the next slot.
   * @param waitForSlot called while all slots are in use; resolves when a slot may have become free
   * @param enough return after this many bytes, so that a bad header fails early; default: a full slot
   * @param recentSlots how many slots are kept before the oldest slot's unused bytes move to the hold
   * @returns false at the end of the stream
   */
  async advance(
    waitForSlot: () => Promise<void>,
    enough = SLOT_LENGTH,
    recentSlots = this.mergesZeros ? RECENT_RAW_SLOTS : RECENT_SLOTS,
  ): Promise<boolean> {
    if (this.ended) return false;
    while (this.#recent.length >= recentSlots) await this.#retireOldest();
    let number = this.#slab.take();
    while (number === undefined) {
      await waitForSlot();
      number = this.#slab.take();
    }
    const wanted = Math.min(enough, SLOT_LENGTH);
    let { count, isUnwritten } = await this.#fill(number, wanted);
    const last = this.#recent.at(-1);
    if (this.mergesZeros && last?.isUnwritten === true) {
      for (let merged = 0; isUnwritten && count >= SLOT_LENGTH && merged < MAX_MERGED_REPORTS; merged++) {
        last.end = this.position += count;
        ({ count, isUnwritten } = await this.#fill(number, wanted, MAX_REPORTED_ZEROS));
      }
    }
    if (count < wanted) this.ended = true;
    if (count === 0) {
      this.#slab.release(number);
      return false;
    }
    const slot: LiveSlot = {
      number,
      start: this.position,
      end: this.position + count,
      slabAt: this.#slab.positionOf(number),
      isUnwritten,
      claimed: new Map(),
      users: 0,
      retired: false,
    };
    this.position += count;
    this.#recent.push(slot);
    this.#live.push(slot);
    this.#hold.forgetTails(this.position);
    return true;
  }

  /** The slot in memory that has the byte at `offset`. */
  slotAt(offset: number): LiveSlot | undefined {
    return this.#live.find((slot) => slot.start <= offset && offset < slot.end);
  }

  /** Marks [start, end) as used by an extent or a table, so that the hold does not keep those bytes. */
  claim(start: number, end: number, compressed?: Cluster): void {
    for (const slot of this.#recent) {
      const from = Math.max(start, slot.start);
      const to = Math.min(end, slot.end);
      if (from < to && to > (slot.claimed.get(from)?.[1] ?? 0)) slot.claimed.set(from, [from, to, compressed]);
    }
    this.#hold.forget(start, end);
  }

  /**
   * Copies [offset, offset + length) from the slots and the hold. The copy ends early at the first byte that has been
   * dropped or has not arrived.
   */
  gather(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    let done = 0;
    while (done < length) {
      const piece = this.#piece(offset + done, length - done);
      if (piece === undefined) break;
      bytes.set(piece, done);
      done += piece.length;
    }
    return bytes.subarray(0, done);
  }

  /**
   * Reads until the slot has `wanted` bytes or the stream ends. If the stream only reports lengths of zeros instead of
   * delivering bytes, the slot's memory is left unwritten.
   */
  async #fill(
    slot: number,
    wanted: number,
    maxZeros?: number,
  ): Promise<{ readonly count: number; readonly isUnwritten: boolean }> {
    const view = this.#slab.view(slot);
    let count = 0;
    let isUnwritten = true;
    while (count < wanted) {
      const rest = view.subarray(count);
      const result = readSparse(this.#stream, rest, count === 0 ? maxZeros : undefined);
      const read = typeof result === "number" ? result : await result;
      if (read === 0) break;
      if (read < 0 && !isUnwritten) fillZeros(rest, 0, -read);
      if (read > 0 && isUnwritten) fillZeros(view, 0, count);
      isUnwritten &&= read < 0;
      count += Math.abs(read);
    }
    return { count, isUnwritten };
  }

  /** Writes zeros into a slot that so far only stands for zeros. Must be called before a slot's memory is read. */
  materialize(slot: LiveSlot): void {
    if (!slot.isUnwritten) return;
    if (slot.end - slot.start > SLOT_LENGTH) throw new Error("merged zeros have no memory");
    slot.isUnwritten = false;
    fillZeros(this.#slab.view(slot.number), 0, slot.end - slot.start);
  }

  use(slot: LiveSlot): void {
    slot.users += 1;
  }

  release(slot: LiveSlot): void {
    slot.users -= 1;
    this.#freeIfUnused(slot);
  }

  #piece(offset: number, length: number): Uint8Array | undefined {
    const slot = this.slotAt(offset);
    if (slot === undefined) return this.#hold.read(offset, length);
    // Serve zeros from a constant, because a small read does not justify filling a whole slot.
    if (slot.isUnwritten) return ZEROS.subarray(0, Math.min(length, slot.end - offset, ZEROS.length));
    const from = slot.slabAt + offset - slot.start;
    return this.#slab.bytes.subarray(from, from + Math.min(length, slot.end - offset));
  }

  async #retireOldest(): Promise<void> {
    const slot = this.#recent.shift();
    if (slot === undefined) return;
    if (this.holding) await this.#holdUnclaimed(slot);
    slot.retired = true;
    this.#freeIfUnused(slot);
  }

  async #holdUnclaimed(slot: LiveSlot): Promise<void> {
    const claimed = [...slot.claimed.values()].sort((a, b) => a[0] - b[0]);
    let at = slot.start;
    let before: Cluster | undefined;
    for (const [start, end, cluster] of [...claimed, [slot.end, slot.end, undefined] as const]) {
      if (start > at) {
        this.materialize(slot);
        const from = slot.slabAt + at - slot.start;
        const bytes = this.#slab.bytes.subarray(from, from + start - at);
        if (before === undefined || bytes.length > MAX_SHARED_TAIL) await this.#hold.put(at, bytes);
        // Neighbours on the disk were written one after the other. Any other gap may hold a cluster of another table.
        else if (cluster?.offset === before.offset + before.length) this.#hold.tails.add(at, bytes);
        else await this.#hold.tails.keep(at, bytes);
      }
      if (end > at) {
        at = end;
        before = cluster;
      }
    }
  }

  #freeIfUnused(slot: LiveSlot): void {
    if (!slot.retired || slot.users > 0) return;
    this.#live = this.#live.filter((other) => other !== slot);
    this.#slab.release(slot.number);
  }
}
