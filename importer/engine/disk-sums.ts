/**
 * Checksums of a disk whose pieces arrive in any order, of any length and on any thread, in constant memory.
 *
 * Holes need no bookkeeping, and adding the same disk twice leaves all sums zero.
 */
import type { Crc32 } from "../../formats/codecs/input-window.ts";
import { crcShare } from "../../formats/helpers/crc-polynomial.ts";
import { alignDown, MIB } from "../../formats/helpers/bytes.ts";

const BLOCK = MIB;
/**
 * The number of checksums. Block n of the disk is added to checksum n modulo SUMS, so blocks that are a multiple of 64
 * GiB apart share a checksum.
 */
const SUMS = 65_536;
export const SUMS_PERIOD = SUMS * BLOCK;

export class DiskSums {
  readonly shared: SharedArrayBuffer;
  readonly #sums: Int32Array;
  readonly #crc32: Crc32 | undefined;

  constructor(shared = new SharedArrayBuffer(SUMS * Int32Array.BYTES_PER_ELEMENT), crc?: Crc32) {
    this.#crc32 = crc;
    this.shared = shared;
    this.#sums = new Int32Array(shared);
  }

  add(bytes: Uint8Array, offset: number): void {
    for (let at = offset; at < offset + bytes.length;) {
      const end = Math.min(offset + bytes.length, alignDown(at, BLOCK) + BLOCK);
      Atomics.xor(
        this.#sums,
        Math.floor(at / BLOCK) % SUMS,
        crcShare(bytes.subarray(at - offset, end - offset), at, this.#crc32),
      );
      at = end;
    }
  }

  /**
   * Once two disks have been added, returns the offset (modulo SUMS_PERIOD) of the first block in which they differ.
   * The sums of equal blocks cancel to zero.
   */
  firstDifference(): number | undefined {
    const index = this.#sums.findIndex((sum) => sum !== 0);
    return index < 0 ? undefined : index * BLOCK;
  }
}
