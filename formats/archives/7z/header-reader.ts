/**
 * The primitive types of a 7z header.
 * @see 7zFormat.txt of the LZMA SDK
 */
import { viewOf } from "../../helpers/bytes.ts";
import { corruptData } from "../../codecs/errors.ts";
import type { FormatError } from "../../errors.ts";
import { checkEntryCount } from "../compressed-archive.ts";

export class HeaderReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  bytes(length: number): Uint8Array {
    if (length > this.#bytes.length - this.#at) throw invalidHeader();
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  byte(): number {
    return this.bytes(1)[0] ?? 0;
  }

  /** Consumes the next byte if it is `id`. */
  accept(id: number): boolean {
    if (this.#bytes[this.#at] !== id) return false;
    this.#at += 1;
    return true;
  }

  expect(id: number): void {
    if (!this.accept(id)) throw invalidHeader();
  }

  /** The leading one bits of the first byte count the little-endian bytes that follow; its other bits are the highest. */
  number(): number {
    const first = this.byte();
    const extra = Math.clz32(~(first << 24));
    const value = this.bytes(extra).reduceRight((high, byte) => high * 256 + byte, first & (0x7f >> extra));
    if (!Number.isSafeInteger(value)) throw invalidHeader();
    return value;
  }

  /** Reads an item count and checks it against the entry limit. */
  count(): number {
    return checkEntryCount("7z", this.number());
  }

  numbers(count: number): number[] {
    return Array.from({ length: count }, () => this.number());
  }

  bits(count: number): boolean[] {
    const bytes = this.bytes(Math.ceil(count / 8));
    return Array.from({ length: count }, (_, index) => ((bytes[index >> 3] ?? 0) & (0x80 >> (index & 7))) !== 0);
  }

  crcs(count: number): (number | undefined)[] {
    const defined = this.byte() === 0 ? this.bits(count) : Array.from({ length: count }, () => true);
    return defined.map((isDefined) => (isDefined ? viewOf(this.bytes(4)).getUint32(0, true) : undefined));
  }
}

export function invalidHeader(): FormatError {
  return corruptData("7z", "its header is invalid");
}
