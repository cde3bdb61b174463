/**
 * Keeps the tails of compressed clusters until the stream ends, for a table that arrives much later, as after a snapshot.
 * Most images never need them, so they go to a compact file of their own, whose failure fails no import.
 */
import { SECTOR } from "../../../formats/helpers/bytes.ts";
import { partitionPoint } from "../../../formats/helpers/partition-point.ts";
import { asError } from "../../errors.ts";
import type { Spill } from "../../io/spill.ts";

/** The newest tails stay in memory, one to a sector. */
const BATCH_LENGTH = 8192 * SECTOR;

/** Their index takes 16 MB. */
const MAX_TAILS = 2 ** 20;

export class KeptTails {
  /** Why no more tails are kept. */
  failure: Error | undefined;
  readonly #openSpill: () => Spill | Promise<Spill>;
  readonly #starts: number[] = [];
  readonly #lengths: number[] = [];
  #batch: Uint8Array | undefined;
  #spill: Spill | undefined;
  #spilledLength = 0;

  constructor(openSpill: () => Spill | Promise<Spill>) {
    this.#openSpill = openSpill;
  }

  /** Tails come in ascending order, and are shorter than a sector. @returns whether it is kept */
  async add(start: number, bytes: Uint8Array): Promise<boolean> {
    if (this.failure !== undefined || this.#starts.length === MAX_TAILS) return false;
    const batch = (this.#batch ??= new Uint8Array(BATCH_LENGTH));
    const at = this.#starts.length * SECTOR;
    if (at === this.#spilledLength + BATCH_LENGTH) {
      try {
        (this.#spill ??= await this.#openSpill()).write(batch, this.#spilledLength);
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
    if (count <= 0) return undefined;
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
