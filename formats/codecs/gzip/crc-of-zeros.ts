/**
 * Advances a CRC-32 over zeros in logarithmic time.
 */
import { ORDER, timesPowerOfX } from "../../helpers/crc-polynomial.ts";

export function crc32OfZeros(count: number, crc: number): number {
  return ~timesPowerOfX(~crc, 8 * (count % ORDER)) >>> 0;
}
