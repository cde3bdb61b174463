/**
 * Finds 4 KiB blocks of zeros, which need not be written. It tests 64 KiB at once, and tests single blocks only if that
 * range is not all zeros. On long runs of zeros this is several times faster than testing each block.
 */
import { isZero } from "../../formats/helpers/bytes.ts";

/**
 * The size of the blocks that are tested for zeros (unrelated to VMDK's grains). A block is skipped only if all of it
 * is zero.
 */
export const ZERO_GRAIN = 4096;

export const MAX_ZERO_GRAIN = 64 * 1024;
const STRIDE = MAX_ZERO_GRAIN;

/**
 * Splits data into runs that are zero and runs that are not, in grains aligned to the disk.
 *
 * @param bytes  data for the disk at `offset`
 * @param offset virtual offset of its first byte; grains start at multiples of their length on the disk
 * @param emit   called for each run, ascending, with positions in `bytes`
 * @param grain  a power of two, up to MAX_ZERO_GRAIN
 */
export function splitZeros(
  bytes: Uint8Array,
  offset: number,
  emit: (start: number, end: number, zero: boolean) => void,
  grain = ZERO_GRAIN,
): void {
  if (bytes.length > STRIDE && isZero(bytes)) return emit(0, bytes.length, true);
  let runStart = 0;
  let runZero = false;
  let at = 0;
  while (at < bytes.length) {
    let end = Math.min(at + STRIDE, bytes.length);
    let zero = bytes[at] === 0 && (offset + at) % grain === 0 && isZero(bytes, at, end);
    if (!zero) {
      end = Math.min(at + grain - ((offset + at) % grain), bytes.length);
      zero = isZero(bytes, at, end);
      // Fast path for typical data: a block whose first byte is not zero needs no further test. The loop is kept
      // minimal, so that the CPU can wait for several cache misses at once.
      if (!zero) while (end < bytes.length && bytes[end] !== 0) end = Math.min(end + grain, bytes.length);
    }
    if (zero !== runZero) {
      if (at > runStart) emit(runStart, at, runZero);
      runStart = at;
      runZero = zero;
    }
    at = end;
  }
  if (runStart < bytes.length) emit(runStart, bytes.length, runZero);
}
