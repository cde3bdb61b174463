/**
 * Byte helpers: alignment, and 64-bit fields as safe integers.
 *
 * Offsets and sizes are `number`. A 64-bit field is read as two 32-bit halves, which is 20 to 40 times faster than
 * BigInt. A value above 2^53 - 1 (8 PiB) is rejected, not rounded. Use `>>` and `&` only on values that fit in 32 bits;
 * for offsets use these helpers.
 */
import { FormatError } from "../errors.ts";

/** The unit in which image formats, partition tables and the kernel count, whatever the sector size of a disk. */
export const SECTOR = 512;
export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;
export const TIB = 1024 * GIB;

const TWO_32 = 0x1_0000_0000;
const MAX_HIGH_HALF = 0x1f_ffff; // of a value up to 2^53 - 1

/** A DataView over exactly the bytes of `bytes`. */
export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * Reads an unsigned 64-bit little-endian field.
 * @param field its name in the specification, for the message
 * @throws FormatError FORMAT_OUT_OF_BOUNDS above 2^53 - 1
 */
export function u64le(view: DataView, at: number, field: string): number {
  return join(view.getUint32(at + 4, true), view.getUint32(at, true), field);
}

/**
 * Reads an unsigned 64-bit big-endian field.
 * @param field its name in the specification, for the message
 * @throws FormatError FORMAT_OUT_OF_BOUNDS above 2^53 - 1
 */
export function u64be(view: DataView, at: number, field: string): number {
  return join(view.getUint32(at, false), view.getUint32(at + 4, false), field);
}

function join(high: number, low: number, field: string): number {
  if (high > MAX_HIGH_HALF) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `${field} is ${hex64(high, low)}, which exceeds the limit of 2^53 - 1`,
    );
  }
  return high * TWO_32 + low;
}

function hex64(high: number, low: number): string {
  return `0x${high.toString(16)}${low.toString(16).padStart(8, "0")}`;
}

/** The smallest multiple of `unit` that is at least `value`. */
export function alignUp(value: number, unit: number): number {
  return Math.ceil(value / unit) * unit;
}

/** The largest multiple of `unit` that is at most `value`. */
export function alignDown(value: number, unit: number): number {
  return Math.floor(value / unit) * unit;
}

export function isAligned(value: number, unit: number): boolean {
  return value % unit === 0;
}

/** True for 1, 2, 4, … up to 2^31. */
export function isPowerOfTwo(value: number): boolean {
  return Number.isInteger(value) && value > 0 && value <= 0x8000_0000 && 2 ** Math.round(Math.log2(value)) === value;
}

/** Formats an offset for messages. */
export function hex(value: number): string {
  return `0x${value.toString(16)}`;
}

const asciiDecoder = new TextDecoder("latin1");

/** Bytes as text, one character a byte; for magic values and ASCII fields. */
export function ascii(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return asciiDecoder.decode(bytes.subarray(start, end));
}

/** True if `bytes` holds the ASCII text `magic` at `at`. */
export function hasMagic(bytes: Uint8Array, magic: string, at = 0): boolean {
  if (bytes.length < at + magic.length) return false;
  for (let i = 0; i < magic.length; i++) if (bytes[at + i] !== magic.charCodeAt(i)) return false;
  return true;
}

const ZEROS = Buffer.alloc(256 * 1024);
const PROBE_LENGTH = 16;

/** True if bytes[start, end) are all zero. */
export function isZero(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  // Most data differs in its first bytes, which are quicker to read than a native call is to make.
  for (let at = start, stop = Math.min(start + PROBE_LENGTH, end); at < stop; at++) if (bytes[at] !== 0) return false;
  for (let at = start; at < end; at += ZEROS.length) {
    const stop = Math.min(at + ZEROS.length, end);
    if (ZEROS.compare(bytes, at, stop, 0, stop - at) !== 0) return false;
  }
  return true;
}

/** Fills [start, end) with zeros. On shared memory this is seven times faster than `fill`. */
export function fillZeros(into: Uint8Array, start: number, end: number): void {
  for (let at = start; at < end; at += ZEROS.length) into.set(ZEROS.subarray(0, end - at), at);
}

/**
 * Like `into.set(bytes, at)`, for bytes that do not overlap `into`. On shared memory, `set` copies byte by byte unless
 * both sides have the same alignment, which is twelve times slower than the memcpy in `Buffer.fill`.
 */
export function copyBytes(into: Uint8Array, bytes: Uint8Array, at = 0): void {
  if (bytes.length < 1024 || at + bytes.length > into.length) into.set(bytes, at);
  else Buffer.from(into.buffer, into.byteOffset + at, bytes.length).fill(bytes);
}
