/**
 * Copies of ranges of a stream in memory, sorted by host offset.
 */
import { isZero, SECTOR } from "../../../formats/helpers/bytes.ts";
import { partitionPoint } from "../../../formats/helpers/partition-point.ts";

/** Ranges are cut into pieces of this length. Dropping part of a piece means copying the rest, so pieces are short. */
const HELD_PIECE = 64 * 1024;

/** The memory that a piece uses in addition to its bytes. */
const PIECE_OVERHEAD = 128;

interface Held {
  readonly start: number;
  readonly end: number;
  /** If it is shorter than the range, the rest is zeros. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export class HeldRanges {
  readonly #pieces: Held[] = [];
  #memory = 0;

  /** The most memory in use after adding so many bytes. */
  memoryWith(length: number): number {
    return this.#memory + length + Math.ceil(length / HELD_PIECE) * PIECE_OVERHEAD;
  }

  /** Ranges mostly come in ascending order, and never overlap what is already held. */
  add(offset: number, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += HELD_PIECE) {
      const [start, part] = [offset + at, bytes.subarray(at, at + HELD_PIECE)];
      const index = (this.#pieces.at(-1)?.end ?? 0) <= start ? this.#pieces.length : this.#firstEndingAfter(start);
      this.#replace(index, 0, { start, end: start + part.length, bytes: copyOf(part) });
    }
  }

  /** Up to `length` bytes from `offset` on, or undefined if that byte is not held. */
  read(offset: number, length: number): Uint8Array | undefined {
    const piece = this.#pieces[this.#firstEndingAfter(offset)];
    if (piece === undefined || piece.start > offset) return undefined;
    return contentOf(piece).subarray(offset - piece.start, offset - piece.start + length);
  }

  forget(start: number, end: number): void {
    if (this.#pieces.length === 0) return;
    const first = this.#firstEndingAfter(start);
    let last = first;
    const rests: Held[] = [];
    for (let piece; (piece = this.#pieces[last]) !== undefined && piece.start < end; last++) {
      if (piece.start < start) rests.push({ ...piece, end: start, bytes: piece.bytes.slice(0, start - piece.start) });
      if (end < piece.end) rests.push({ ...piece, start: end, bytes: piece.bytes.slice(end - piece.start) });
    }
    if (last > first) this.#replace(first, last - first, ...rests);
  }

  /** Drops the pieces that end by `offset`. */
  forgetBefore(offset: number): void {
    this.#replace(0, this.#firstEndingAfter(offset));
  }

  /** Removes all pieces. Each is valid until the next one is taken. */
  *takeAll(): Generator<readonly [start: number, bytes: Uint8Array]> {
    for (const piece of this.#pieces.splice(0)) {
      yield [piece.start, contentOf(piece)];
      this.#release(piece);
    }
  }

  #replace(index: number, count: number, ...pieces: Held[]): void {
    for (const { bytes } of pieces) this.#memory += bytes.length + PIECE_OVERHEAD;
    for (const piece of this.#pieces.splice(index, count, ...pieces)) this.#release(piece);
  }

  #release({ bytes }: Held): void {
    this.#memory -= bytes.length + PIECE_OVERHEAD;
    if (bytes.length === HELD_PIECE && bytes.buffer.resizable) bytes.buffer.resize(0);
  }

  #firstEndingAfter(offset: number): number {
    return partitionPoint(this.#pieces.length, (index) => (this.#pieces[index]?.end ?? 0) <= offset);
  }
}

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
