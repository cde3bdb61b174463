/**
 * Keeps the last bytes that a reader has received. A response that no validator vouches for must repeat them.
 */

/** The number of bytes that are fetched twice. */
export const OVERLAP_LENGTH = 64 * 1024;

export class Overlap {
  readonly #ring = new Uint8Array(OVERLAP_LENGTH);
  readonly #start: number;
  #total = 0;

  /** @param start the offset of the first byte */
  constructor(start = 0) {
    this.#start = start;
  }

  /** Copies what it needs of `bytes`. */
  push(bytes: Uint8Array): void {
    const kept = bytes.subarray(Math.max(0, bytes.length - OVERLAP_LENGTH));
    const at = (this.#total + bytes.length - kept.length) % OVERLAP_LENGTH;
    const first = kept.subarray(0, OVERLAP_LENGTH - at);
    this.#ring.set(first, at);
    this.#ring.set(kept.subarray(first.length), 0);
    this.#total += bytes.length;
  }

  /** The offset behind the last byte. */
  get end(): number {
    return this.#start + this.#total;
  }

  get isFull(): boolean {
    return this.#total >= OVERLAP_LENGTH;
  }

  /** Returns a copy, oldest byte first. */
  bytes(): Uint8Array {
    if (this.#total <= OVERLAP_LENGTH) return this.#ring.slice(0, this.#total);
    const start = this.#total % OVERLAP_LENGTH;
    return Buffer.concat([this.#ring.subarray(start), this.#ring.subarray(0, start)]);
  }
}
