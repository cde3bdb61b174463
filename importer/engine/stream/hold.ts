/**
 * Holds bytes of a stream that arrive before their table:
 *
 *     a slot's unused bytes ─┬─▶ memory ─(24 MiB)─▶ spill file, at their host offsets
 *                            └─▶ tails ─┬─▶ recent: memory, until the stream is 16 MiB further
 *                                       └─▶ kept: memory ─(4 MiB)─▶ a compact file of their own
 */
import { partitionPoint } from "../../../formats/helpers/partition-point.ts";
import { SourceError } from "../../errors.ts";
import type { Spill } from "../../io/spill.ts";
import { HeldRanges } from "./held-ranges.ts";
import { Tails } from "./tails.ts";

/** The most bytes held in memory. An image straight from `qemu-img convert` needs well under a tenth of this. */
export const MAX_HELD_BYTES = 24 * 1024 * 1024;

/** A tail that is not kept is dropped once the stream is this far past it. */
const TAIL_WINDOW = 16 * 1024 * 1024;

/** An object, so that tests can reach these limits with small images. */
export const HOLD_LIMITS = { bytes: MAX_HELD_BYTES, tailWindow: TAIL_WINDOW };

export class Hold {
  readonly tails: Tails;
  readonly #held = new HeldRanges();
  /**
   * Start and end of each range in the spill file. `forget` does not remove used bytes from these ranges, because that
   * would split them at every cluster.
   */
  readonly #spilled: number[] = [];
  #spilledBytes = 0;
  #isSynced = true;
  readonly #openSpill: () => Spill | Promise<Spill>;
  #spill: Spill | undefined;
  #readBuffer: Uint8Array | undefined;

  /** @param openSpill called when a memory limit is reached; rejects if there is no space for a spill file */
  constructor(openSpill: () => Spill | Promise<Spill>) {
    this.#openSpill = openSpill;
    this.tails = new Tails(openSpill);
  }

  get spilledBytes(): number {
    return this.#spilledBytes;
  }

  /** Keeps a copy of `bytes`. Ranges mostly come in ascending order, and never overlap what is already held. */
  async put(start: number, bytes: Uint8Array): Promise<void> {
    if (this.#spill === undefined && this.#held.memoryWith(bytes.length) <= HOLD_LIMITS.bytes)
      return this.#held.add(start, bytes);
    const spill = (this.#spill ??= await this.#openSpill());
    // The bytes that are already in memory move too, which frees that memory for the tables still to come.
    for (const piece of this.#held.takeAll()) await this.#writeTo(spill, ...piece);
    await this.#writeTo(spill, start, bytes);
  }

  /** Must come between `put` and a `read` of [start, end). It returns a promise only if it has to wait. */
  prepare(start: number, end: number): Promise<void> | undefined {
    if (this.#isSynced || (this.#spilled[this.#spilledAfter(start)] ?? Infinity) >= end) return undefined;
    this.#isSynced = true;
    return this.#spill?.sync();
  }

  async #writeTo(spill: Spill, start: number, bytes: Uint8Array): Promise<void> {
    this.#isSynced = false;
    await spill.write(bytes, start);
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
    const held = this.#held.read(offset, length);
    if (held !== undefined) return held;
    const at = this.#spilledAfter(offset);
    const end = this.#spilled[at + 1] ?? 0;
    if ((this.#spilled[at] ?? Infinity) > offset) return this.tails.read(offset, length);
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
    this.#held.forget(start, end);
    this.tails.forget(start, end);
  }

  close(): void {
    this.tails.close();
    this.#spill?.close();
    this.#spill = undefined;
  }

  /** Drops the tails of compressed clusters that lie more than TAIL_WINDOW before `position`. */
  forgetTails(position: number): void {
    this.tails.forgetBefore(position - HOLD_LIMITS.tailWindow);
  }
}

/** A spilled range is read back in pieces of at most this many bytes. */
const MAX_SPILL_READ = 1024 * 1024;
