/**
 * A decoder's input buffer: a sliding window over the compressed stream, refilled in large reads.
 *
 * The buffer never moves, so native decoders can hold addresses in it. The last consumed bytes stay in front of the
 * window, because a decoder that reads ahead by whole words must be able to give back what it did not use.
 */
import type { ByteStream } from "../helpers/byte-stream.ts";

export type Crc32 = (bytes: Uint8Array, crc: number) => number;

/** The window's capacity, and therefore the longest header that can be read in one piece. */
export const WINDOW_LENGTH = 256 * 1024;
/** How many consumed bytes can be given back: one 64-bit word, as ISA-L reads ahead. */
export const GIVE_BACK_LENGTH = 8;

const MIN_READ = 64 * 1024; // with less free space than this, the window is first moved to the front

export class InputWindow {
  /** Bytes `[start, end)` are not consumed yet. */
  readonly buffer: Uint8Array = new Uint8Array(GIVE_BACK_LENGTH + WINDOW_LENGTH);
  #start = GIVE_BACK_LENGTH;
  #end = GIVE_BACK_LENGTH;
  #ended = false;
  readonly #input: ByteStream;
  readonly #crc32: Crc32;
  #crc = 0;
  #crcEnd = GIVE_BACK_LENGTH;

  /** @param crc32 keeps a CRC-32 of the consumed input */
  constructor(input: ByteStream, crc32: Crc32 = () => 0) {
    this.#crc32 = crc32;
    this.#input = input;
  }

  get start(): number {
    return this.#start;
  }

  get length(): number {
    return this.#end - this.#start;
  }

  /** True once the input has ended, so the window holds all remaining bytes. */
  get ended(): boolean {
    return this.#ended;
  }

  /** The bytes not consumed yet; a view that is valid until the next refill. */
  bytes(): Uint8Array {
    return this.buffer.subarray(this.#start, this.#end);
  }

  /** @param count negative to give back, at most GIVE_BACK_LENGTH */
  consume(count: number): void {
    const start = this.#start + count;
    if (start < 0 || start > this.#end) throw new Error(`a decoder consumed ${count} bytes of ${this.length}`);
    this.#start = start;
  }

  /** Consumes leading zeros; returns how many. */
  consumeZeros(): number {
    const next = this.bytes().findIndex((byte) => byte !== 0);
    const count = next === -1 ? this.length : next;
    this.consume(count);
    return count;
  }

  /** CRC-32 of all input consumed so far; needs `crc32`. */
  consumedCrc(): number {
    return this.#crc32(this.buffer.subarray(this.#crcEnd, this.#start), this.#crc);
  }

  /** Appends more input to the window. Returns the number of bytes added, or 0 at the end of the input. */
  refill(): number | Promise<number> {
    if (this.#ended) return 0;
    if (this.#start === this.#end || this.buffer.length - this.#end < MIN_READ) this.#moveToFront();
    if (this.#end === this.buffer.length) throw new Error("a decoder asks for more input than its window holds");
    const count = this.#input.read(this.buffer.subarray(this.#end));
    return typeof count === "number" ? this.#add(count) : count.then((later) => this.#add(later));
  }

  close(): void | Promise<void> {
    return this.#input.close();
  }

  #moveToFront(): void {
    const kept = this.#start - GIVE_BACK_LENGTH;
    if (kept <= 0) return;
    // Only bytes that can no longer be given back.
    this.#crc = this.#crc32(this.buffer.subarray(this.#crcEnd, kept), this.#crc);
    this.#crcEnd = Math.max(0, this.#crcEnd - kept);
    this.buffer.copyWithin(0, kept, this.#end);
    this.#start -= kept;
    this.#end -= kept;
  }

  #add(count: number): number {
    this.#end += count;
    if (count === 0) this.#ended = true;
    return count;
  }
}
