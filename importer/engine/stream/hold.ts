/**
 * Holds bytes of a stream that arrive before their table: in memory up to a limit, then in a spill file at their host
 * offsets.
 */
import { isZero, SECTOR } from "../../../formats/helpers/bytes.ts";
import { partitionPoint } from "../../../formats/helpers/partition-point.ts";
import { SourceError } from "../../errors.ts";
import type { Spill } from "../../io/spill.ts";
import { KeptTails } from "./kept-tails.ts";

/** The most bytes held in memory. An image straight from `qemu-img convert` needs well under a tenth of this. */
export const MAX_HELD_BYTES = 24 * 1024 * 1024;

/**
 * Held ranges are cut into pieces of this length. Dropping part of a piece means copying the rest, so pieces are short.
 */
const HELD_PIECE = 64 * 1024;

/** The memory that a held range uses in addition to its bytes. */
const RANGE_OVERHEAD = 128;

/**
 * The last 511 bytes of a compressed cluster (its tail) are kept, because they may be the start of the next cluster.
 * They are dropped once the stream is this far past them, unless `keepTail` has taken them.
 */
const TAIL_WINDOW = 16 * 1024 * 1024;

/** An object, so that tests can reach these limits with small images. */
export const HOLD_LIMITS = { bytes: MAX_HELD_BYTES, tailWindow: TAIL_WINDOW };

interface Held {
  readonly start: number;
  readonly end: number;
  /** If it is shorter than the range, the rest is zeros. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export class Hold {
  #held: Held[] = [];
  #tails: Held[] = [];
  readonly #keptTails: KeptTails;
  /**
   * Start and end of each range in the spill file. `forget` does not remove used bytes from these ranges, because that
   * would split them at every cluster.
   */
  readonly #spilled: number[] = [];
  #heldBytes = 0;
  #spilledBytes = 0;
  readonly #openSpill: () => Spill | Promise<Spill>;
  #spill: Spill | undefined;
  #readBuffer: Uint8Array | undefined;

  /** @param openSpill called when a memory limit is reached; rejects if there is no space for a spill file */
  constructor(openSpill: () => Spill | Promise<Spill>) {
    this.#openSpill = openSpill;
    this.#keptTails = new KeptTails(openSpill);
  }

  get spilledBytes(): number {
    return this.#spilledBytes;
  }

  /**
   * Keeps a copy of `bytes`. Ranges mostly come in ascending order, and never overlap what is already held.
   * @param isTail the bytes end a compressed cluster, and may also be the start of the next
   */
  async put(start: number, bytes: Uint8Array, isTail: boolean): Promise<void> {
    const cost = bytes.length + Math.ceil(bytes.length / HELD_PIECE) * RANGE_OVERHEAD;
    const end = start + bytes.length;
    if (isTail) {
      insert(this.#tails, { start, end, bytes: Uint8Array.from(bytes) });
    } else if (this.#spill === undefined && this.#heldBytes + cost <= HOLD_LIMITS.bytes) {
      for (let at = 0; at < bytes.length; at += HELD_PIECE) {
        const piece = copyOf(bytes.subarray(at, at + HELD_PIECE));
        this.#heldBytes += piece.length + RANGE_OVERHEAD;
        insert(this.#held, { start: start + at, end: Math.min(end, start + at + HELD_PIECE), bytes: piece });
      }
    } else {
      this.#spill ??= await this.#openSpill();
      // The memory limit has been reached. Also move the bytes that are already in memory to the spill file, which
      // frees that memory for the tables still to come.
      for (const range of this.#held.splice(0)) {
        this.#writeTo(this.#spill, range.start, contentOf(range));
        release(range);
      }
      this.#writeTo(this.#spill, start, bytes);
    }
  }

  /** Keeps a tail for a table that may arrive much later, as after a snapshot. */
  async keepTail(start: number, bytes: Uint8Array): Promise<void> {
    if (!(await this.#keptTails.add(start, bytes))) await this.put(start, bytes, true);
  }

  /** Why bytes may be missing although the image is valid. */
  get failure(): Error | undefined {
    return this.#keptTails.failure;
  }

  #writeTo(spill: Spill, start: number, bytes: Uint8Array): void {
    spill.write(bytes, start);
    this.#spilledBytes += bytes.length;
    const at = this.#spilledAfter(start);
    if (this.#spilled[at - 1] === start) this.#spilled[at - 1] = start + bytes.length;
    else this.#spilled.splice(at, 0, start, start + bytes.length);
  }

  /**
   * Returns up to `length` held bytes from `offset` on, valid until the next call, or undefined if the byte at `offset`
   * is not held.
   */
  read(offset: number, length: number): Uint8Array | undefined {
    for (const list of [this.#held, this.#tails]) {
      const range = list[firstEndingAfter(list, offset)];
      if (range === undefined || range.start > offset) continue;
      const end = Math.min(offset + length, range.end);
      return contentOf(range).subarray(offset - range.start, end - range.start);
    }
    const at = this.#spilledAfter(offset);
    const end = this.#spilled[at + 1] ?? 0;
    if ((this.#spilled[at] ?? Infinity) > offset) return this.#keptTails.read(offset, length);
    if (this.#spill === undefined) throw new SourceError("SOURCE_UNAVAILABLE", "the spill file is gone");
    this.#readBuffer ??= new Uint8Array(MAX_SPILL_READ);
    const bytes = this.#readBuffer.subarray(0, Math.min(length, end - offset));
    this.#spill.read(bytes, offset);
    return bytes;
  }

  /** Index in #spilled of the first range that ends after `offset`. */
  #spilledAfter(offset: number): number {
    return 2 * partitionPoint(this.#spilled.length / 2, (index) => (this.#spilled[2 * index + 1] ?? 0) <= offset);
  }

  /** Drops the held bytes in [start, end). Called once they have been used, or are known not to be needed. */
  forget(start: number, end: number): void {
    this.#held = this.#without(this.#held, start, end, true);
    this.#tails = this.#without(this.#tails, start, end, false);
  }

  close(): void {
    this.#keptTails.close();
    this.#spill?.close();
    this.#spill = undefined;
  }

  /** Drops the tails of compressed clusters that lie more than TAIL_WINDOW before `position`. */
  forgetTails(position: number): void {
    const keep = firstEndingAfter(this.#tails, position - HOLD_LIMITS.tailWindow);
    if (keep > 0) this.#tails = this.#tails.slice(keep);
  }

  #without(list: Held[], start: number, end: number, counted: boolean): Held[] {
    if (list.length === 0) return list;
    const first = firstEndingAfter(list, start);
    let last = first;
    const rests: Held[] = [];
    for (; last < list.length; last++) {
      const range = list[last];
      if (range === undefined || range.start >= end) break;
      if (counted) this.#heldBytes -= range.bytes.length + RANGE_OVERHEAD;
      for (const [from, to] of [
        [range.start, Math.min(start, range.end)],
        [Math.max(end, range.start), range.end],
      ] as const) {
        if (from >= to) continue;
        const bytes = range.bytes.slice(from - range.start, to - range.start);
        if (counted) this.#heldBytes += bytes.length + RANGE_OVERHEAD;
        rests.push({ start: from, end: to, bytes });
      }
      release(range);
    }
    if (last > first) list.splice(first, last - first, ...rests);
    return list;
  }
}

/** A spilled range is read back in pieces of at most this many bytes. */
const MAX_SPILL_READ = 1024 * 1024;

/**
 * Copies bytes for the hold. A copy of HELD_PIECE bytes gets a resizable buffer, because shrinking such a buffer
 * returns its pages to the OS, whereas malloc would keep them.
 */
function copyOf(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  // Zeros pad a qcow2's compressed data wherever an uncompressed cluster follows. No table ever refers to them, so they
  // would fill the hold. Such a range begins with the last sector of the compressed data.
  if (bytes.length < HELD_PIECE)
    return new Uint8Array(isZero(bytes.subarray(SECTOR)) ? bytes.subarray(0, SECTOR) : bytes);
  const copy = new Uint8Array(new ArrayBuffer(HELD_PIECE, { maxByteLength: HELD_PIECE }));
  copy.set(bytes);
  return copy;
}

function contentOf({ start, end, bytes }: Held): Uint8Array {
  return bytes.length === end - start ? bytes : Buffer.concat([bytes], end - start);
}

function release({ bytes }: Held): void {
  if (bytes.buffer.resizable) bytes.buffer.resize(0);
}

function insert(list: Held[], range: Held): void {
  const last = list.at(-1);
  if (last === undefined || last.end <= range.start) list.push(range);
  else list.splice(firstEndingAfter(list, range.start), 0, range);
}

function firstEndingAfter(list: readonly Held[], offset: number): number {
  return partitionPoint(list.length, (index) => (list[index]?.end ?? 0) <= offset);
}
