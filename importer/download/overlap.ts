/**
 * Keeps the last bytes that a reader received, and takes samples of non-zero data. If a server sends no validator (ETag
 * or date), a resumed download fetches these bytes again to check that the file is unchanged.
 */
import { isZero } from "../../formats/helpers/bytes.ts";

/** How many bytes a resumed download fetches again, to check that the file is unchanged. */
export const OVERLAP_LENGTH = 64 * 1024;

export class Overlap {
  readonly #ring = new Uint8Array(OVERLAP_LENGTH);
  #total = 0;

  /** Appends a copy of `bytes`. Only the last `OVERLAP_LENGTH` bytes are kept. */
  push(bytes: Uint8Array): void {
    const kept = bytes.subarray(Math.max(0, bytes.length - OVERLAP_LENGTH));
    const at = (this.#total + bytes.length - kept.length) % OVERLAP_LENGTH;
    const first = kept.subarray(0, OVERLAP_LENGTH - at);
    this.#ring.set(first, at);
    this.#ring.set(kept.subarray(first.length), 0);
    this.#total += bytes.length;
  }

  /** Returns a copy, oldest byte first. */
  bytes(): Uint8Array {
    if (this.#total <= OVERLAP_LENGTH) return this.#ring.slice(0, this.#total);
    const start = this.#total % OVERLAP_LENGTH;
    return Buffer.concat([this.#ring.subarray(start), this.#ring.subarray(0, start)]);
  }
}

const SAMPLE_LENGTH = 4096;

export interface Sample {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/**
 * Copies the last non-zero block of `bytes`. It is later fetched again to check that the file is unchanged. Zeros would
 * prove little, because they match in most disks.
 * @param offset the position of `bytes` in the file
 */
export function sampleOf(bytes: Uint8Array, offset: number): Sample | undefined {
  if (isZero(bytes)) return undefined;
  let end = bytes.length;
  while (isZero(bytes.subarray(Math.max(0, end - SAMPLE_LENGTH), end))) end -= SAMPLE_LENGTH;
  const start = Math.max(0, end - SAMPLE_LENGTH);
  return { offset: offset + start, bytes: new Uint8Array(bytes.subarray(start, end)) };
}
