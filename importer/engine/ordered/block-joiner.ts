/**
 * Cuts a disk's data into the blocks of a compressed format, and joins a block that arrives in several parts.
 *
 * Each thread has a joiner, and the main thread has one for the parts that the jobs leave. Together they give the same blocks
 * wherever one job ends and the next begins.
 */
import { alignDown } from "../../../formats/helpers/bytes.ts";
import type { Piece } from "../../targets/target.ts";

export class BlockJoiner {
  readonly #block: Buffer;
  readonly #isAscending: boolean;
  /** The range of the disk that `#block` holds. */
  #start = 0;
  #end = 0;
  /** Whether an earlier job may have data for the current block. */
  #isShared = false;

  /** @param isAscending data comes in disk order, so the gaps in a block are zeros once a later block has begun */
  constructor(size: number, isAscending: boolean) {
    this.#block = Buffer.allocUnsafeSlow(size);
    this.#isAscending = isAscending;
  }

  /** Says that the next data follows that of a job which this joiner has not seen. */
  beginJob(): void {
    this.#isShared = true;
  }

  /** A piece is valid until the next one. */
  *add(bytes: Uint8Array, start: number): Generator<Piece> {
    const size = this.#block.length;
    for (let offset = start, end; offset < start + bytes.length; offset = end) {
      const first = alignDown(offset, size);
      end = Math.min(first + size, start + bytes.length);
      const part = bytes.subarray(offset - start, end - start);
      const continues = alignDown(this.#start, size) === first && (this.#isAscending || offset === this.#end);
      if (!continues) yield* this.flush(true);
      if (this.#start === this.#end && offset === first) this.#isShared = false;
      if (part.length === size) {
        yield { offset, bytes: part, isBlock: true };
        continue;
      }
      if (this.#start === this.#end) {
        this.#block.fill(0);
        this.#start = offset;
      }
      this.#block.set(part, offset - first);
      this.#end = end;
      if (end === first + size) yield* this.flush(true);
    }
  }

  /** Yields the current block, or the part of it that is known. @param isPassed the next data is for another block */
  *flush(isPassed: boolean): Generator<Piece> {
    const [start, end, block] = [this.#start, this.#end, this.#block];
    if (start === end) return;
    const first = alignDown(start, block.length);
    const isBlock = end - start === block.length || (this.#isAscending && isPassed && !this.#isShared);
    this.#end = start;
    this.#isShared = false;
    if (isBlock) yield { offset: first, bytes: block, isBlock };
    else yield { offset: start, bytes: block.subarray(start - first, end - first), isBlock };
  }
}
