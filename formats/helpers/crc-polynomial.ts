/**
 * Arithmetic modulo the polynomial of CRC-32. Polynomials are reflected: the highest bit stands for x^0.
 * @see RFC 1952, 8
 */
import { crc32 } from "node:zlib";
import { isZero } from "./bytes.ts";

const POLYNOMIAL = 0xedb88320;
const X = 0x4000_0000;

/** The polynomial is primitive, so x^ORDER is 1. */
export const ORDER = 2 ** 32 - 1;

/** Takes logarithmic time. A zero byte multiplies a CRC's register by x^8. */
export function timesPowerOfX(value: number, exponent: number): number {
  let product = value;
  let square = X;
  for (let left = exponent % ORDER; left !== 0; left >>>= 1) {
    if ((left & 1) !== 0) product = multiply(product, square);
    square = multiply(square, square);
  }
  return product;
}

/**
 * What bytes at this offset add to the CRC of a range. A CRC is linear, so a range's pieces may be XORed in any order and
 * with any lengths, and zeros add nothing.
 */
export function crcShare(
  bytes: Uint8Array,
  offset: number,
  update: (bytes: Uint8Array, crc: number) => number = crc32,
): number {
  // The inversions cancel those that CRC-32 applies at its start and end, which are not linear.
  return isZero(bytes)
    ? 0
    : timesPowerOfX(~update(bytes, 0xffff_ffff), 8 * (ORDER - ((offset + bytes.length) % ORDER)));
}

function multiply(a: number, b: number): number {
  let product = 0;
  let term = b | 0;
  for (let bits = a | 0; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31);
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1));
  }
  return product;
}
