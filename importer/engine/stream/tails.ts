/**
 * Holds the last 511 bytes of compressed clusters (their tails), each of which may be the start of the next cluster.
 *
 * A tail that a much later table may need, as after a snapshot, is kept until the stream ends. Most images never need
 * those, so they go to a compact file of their own. Its failure fails the import only if a lost tail is needed.
 */
import { SECTOR } from "../../../formats/helpers/bytes.ts";
import { partitionPoint } from "../../../formats/helpers/partition-point.ts";
import { asError } from "../../errors.ts";
import type { Spill } from "../../io/spill.ts";
import { HeldRanges } from "./held-ranges.ts";

/** The newest tails stay in memory, one to a sector. */
const BATCH_LENGTH = 8192 * SECTOR;

/** Their index takes 16 MB. */
const MAX_TAILS = 2 ** 20;

export class Tails {
  /** Why no more tails are kept. */
  failure: Error | undefined;
  readonly #openSpill: () => Spill | Promise<Spill>;
  readonly #recent = new HeldRanges();
  readonly #starts: number[] = [];
  readonly #lengths: number[] = [];
  #batch: Uint8Array | undefined;
  #spill: Spill | undefined;
  #spilledLength = 0;

  constructor(openSpill: () => Spill | Promise<Spill>) {
    this.#openSpill = openSpill;
  }

  /** Holds a tail until it is forgotten. */
  add(start: number, bytes: Uint8Array): void {
    this.#recent.add(start, bytes);
  }

  /** Holds a tail until the end, if there is room. Tails come in ascending order. */
  async keep(start: number, bytes: Uint8Array): Promise<void> {
    if (!(await this.#keep(start, bytes))) this.add(start, bytes);
  }

  forget(start: number, end: number): void {
    this.#recent.forget(start, end);
  }

  forgetBefore(offset: number): void {
    this.#recent.forgetBefore(offset);
  }

  async #keep(start: number, bytes: Uint8Array): Promise<boolean> {
    if (this.failure !== undefined || this.#starts.length === MAX_TAILS) return false;
    const batch = (this.#batch ??= new Uint8Array(BATCH_LENGTH));
    const at = this.#starts.length * SECTOR;
    if (at === this.#spilledLength + BATCH_LENGTH) {
      try {
        await (this.#spill ??= await this.#openSpill()).write(batch, this.#spilledLength);
        await this.#spill.sync();
        this.#spilledLength = at;
      } catch (error) {
        this.failure = asError(error);
        return false;
      }
    }
    batch.set(bytes, at - this.#spilledLength);
    this.#starts.push(start);
    this.#lengths.push(bytes.length);
    return true;
  }

  /** Up to `length` bytes from `offset` on, or undefined if no tail has that offset. */
  read(offset: number, length: number): Uint8Array | undefined {
    const index = partitionPoint(this.#starts.length, (one) => (this.#starts[one] ?? 0) <= offset) - 1;
    const skipped = offset - (this.#starts[index] ?? 0);
    const count = Math.min(length, (this.#lengths[index] ?? 0) - skipped);
    if (count <= 0) return this.#recent.read(offset, length);
    const at = index * SECTOR + skipped;
    if (at >= this.#spilledLength) return this.#batch?.subarray(at - this.#spilledLength).slice(0, count);
    const bytes = new Uint8Array(count);
    (this.#spill as Spill).read(bytes, at);
    return bytes;
  }

  close(): void {
    this.#spill?.close();
  }
}
