/**
 * Advances a CRC-32 over zeros in logarithmic time. A zero byte multiplies the CRC's register by x^8, modulo its polynomial.
 * @see RFC 1952, 8
 */

/** Polynomials are reflected: the highest bit stands for x^0. */
const POLYNOMIAL = 0xedb88320;
const X_TO_THE_8 = 0x00800000;

export function crc32OfZeros(count: number, crc: number): number {
  let register = ~crc;
  for (let rest = count, power = X_TO_THE_8; rest > 0; rest = Math.floor(rest / 2)) {
    if (rest % 2 === 1) register = multiply(register, power);
    power = multiply(power, power);
  }
  return ~register >>> 0;
}

/** By Horner's rule, from the highest power of `a` down. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (let bit = 0; bit < 32; bit++)
    product = (product >>> 1) ^ (-(product & 1) & POLYNOMIAL) ^ (-((a >>> bit) & 1) & b);
  return product;
}
