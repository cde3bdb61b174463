/**
 * Joins the blocks of a compressed format that arrive in several pieces.
 */
import { alignDown } from "../../../formats/helpers/bytes.ts";
import type { Piece } from "../../targets/writer/disk-writer.ts";

export class BlockJoiner {
  readonly #block: Buffer;
  readonly #isAscending: boolean;
  /** The range of the disk that `#block` holds. */
  #start = 0;
  #end = 0;

  /** @param isAscending data comes in disk order, so the gaps in a block are zeros once a later block has begun */
  constructor(size: number, isAscending: boolean) {
    this.#block = Buffer.allocUnsafeSlow(size);
    this.#isAscending = isAscending;
  }

  /** Takes a piece that lies within one block. Yields what `flush` does, whenever a block can grow no further. */
  *add({ bytes, offset }: Piece): Generator<Piece> {
    const size = this.#block.length;
    const first = alignDown(offset, size);
    if (alignDown(this.#start, size) !== first || !(this.#isAscending || offset === this.#end)) yield* this.flush();
    if (this.#start === this.#end) {
      this.#block.fill(0);
      this.#start = offset;
    }
    this.#block.set(bytes, offset - first);
    this.#end = offset + bytes.length;
    if (this.#end === first + size) yield* this.flush();
  }

  /** Yields the current block, or else the part of it that is known. The bytes are valid until the next piece is added. */
  *flush(): Generator<Piece> {
    const [start, end, block] = [this.#start, this.#end, this.#block];
    const first = alignDown(start, block.length);
    this.#end = start;
    if (start === end) return;
    if (this.#isAscending) yield { offset: first, bytes: block };
    else yield { offset: start, bytes: block.subarray(start - first, end - first) };
  }
}
