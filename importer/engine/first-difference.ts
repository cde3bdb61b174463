/**
 * Compares two disks piece by piece.
 */
import type { DiskPiece } from "../io/range-reader.ts";
import { isZero } from "../../formats/helpers/bytes.ts";

/** The offset of the first differing byte. The shorter disk is padded with zeros. @param end where to stop */
export async function firstDifference(
  a: AsyncIterable<DiskPiece>,
  b: AsyncIterable<DiskPiece>,
  end = Infinity,
): Promise<number | undefined> {
  const left = new PieceCursor(a);
  const right = new PieceCursor(b);
  let offset = 0;
  while (offset < end) {
    const length = Math.min(await left.available(), await right.available(), end - offset);
    if (length === Infinity) return undefined;
    const at = differenceIn(left.take(length), right.take(length), length);
    if (at !== undefined) return offset + at;
    offset += length;
  }
  return undefined;
}

function differenceIn(a: Uint8Array | undefined, b: Uint8Array | undefined, length: number): number | undefined {
  if (a === undefined && b === undefined) return undefined;
  if (a === undefined || b === undefined) {
    const data = a ?? b ?? new Uint8Array(0);
    return isZero(data) ? undefined : data.findIndex((byte) => byte !== 0);
  }
  if (Buffer.compare(a, b) === 0) return undefined;
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return i;
  return undefined;
}

/** Hands out a disk's bytes in any length that the caller asks for, and zeros after the disk's end. */
class PieceCursor {
  readonly #pieces: AsyncIterator<DiskPiece>;
  #piece: DiskPiece | undefined;
  #used = 0;
  #hasEnded = false;

  constructor(pieces: AsyncIterable<DiskPiece>) {
    this.#pieces = pieces[Symbol.asyncIterator]();
  }

  /**
   * Returns the bytes left in the current piece, or Infinity after the end. It may load the next piece, which
   * overwrites the bytes that `take` has returned.
   */
  async available(): Promise<number> {
    while (!this.#hasEnded && (this.#piece === undefined || this.#used === this.#piece.length)) {
      const step = await this.#pieces.next();
      this.#hasEnded = step.done === true;
      this.#piece = step.done === true ? undefined : step.value;
      this.#used = 0;
    }
    return this.#piece === undefined ? Infinity : this.#piece.length - this.#used;
  }

  take(length: number): Uint8Array | undefined {
    const bytes = this.#piece?.bytes?.subarray(this.#used, this.#used + length);
    this.#used += length;
    return bytes;
  }
}
