/**
 * Reads ascending pieces of a file from one long response: skips short gaps, and repeats bytes that two pieces share.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { endOf, MAX_GAP } from "../io/pieces.ts";
import type { Span } from "../io/pieces.ts";
import type { RateMeter } from "./rate-meter.ts";

/** Compressed clusters share their last sector, also with a piece that is not known yet. */
const MIN_KEPT = 512;

/** The offset of the read that follows, or `earlier` if it may begin in the gap before this one. */
export type NextRead = number | "earlier";

export class ResponseCursor {
  readonly #body: ByteStream;
  readonly #end: number;
  readonly #meter: RateMeter;
  #position: number;
  /** The bytes just before the position. */
  #kept: Uint8Array = new Uint8Array(0);
  #skipped: Uint8Array | undefined;
  /** The last read kept its gap, so one that follows at once has nothing to keep. */
  #keptGap = false;

  constructor(body: ByteStream, span: Span, meter: RateMeter) {
    this.#body = body;
    this.#position = span.offset;
    this.#end = endOf(span);
    this.#meter = meter;
  }

  /** Whether it reaches the span over a gap that is not worth a new request. */
  covers(span: Span, maxGap = MAX_GAP): boolean {
    const gap = span.offset - this.#position;
    return gap >= -this.#kept.length && gap <= maxGap && endOf(span) <= this.#end;
  }

  /** Drops the bytes before `offset`, but at most `maxLength`. */
  async skip(offset: number, maxLength = Infinity): Promise<void> {
    for (const end = Math.min(offset, this.#position + maxLength); this.#position < end;) {
      this.#kept = new Uint8Array(0);
      this.#skipped ??= new Uint8Array(64 * 1024);
      await this.#read(this.#skipped.subarray(0, end - this.#position));
    }
  }

  async fill(into: Uint8Array, offset: number, next: NextRead = Infinity): Promise<void> {
    await (next === "earlier" ? this.#fillKeepingGap(into, offset) : this.#fill(into, offset, next));
    this.#keptGap = next === "earlier";
  }

  async #fill(into: Uint8Array, offset: number, nextOffset: number): Promise<void> {
    if (offset < this.#position - this.#kept.length) throw new Error(`the response has passed ${offset}`);
    await this.skip(offset);
    const repeated = this.#kept.subarray(this.#kept.length - (this.#position - offset)).subarray(0, into.length);
    into.set(repeated);
    if (repeated.length === into.length) return;
    await this.#read(into.subarray(repeated.length));
    const keptLength = Math.max(MIN_KEPT, this.#position - nextOffset);
    this.#kept = new Uint8Array(into.subarray(Math.max(0, into.length - keptLength)));
  }

  /** QEMU packs the first compressed clusters of a table into the space that is left before it. */
  async #fillKeepingGap(into: Uint8Array, offset: number): Promise<void> {
    if (offset === this.#position && this.#keptGap) return await this.#fill(into, offset, Infinity);
    const reached = this.#position - Math.min(MIN_KEPT, this.#kept.length);
    const start = Math.min(offset, Math.max(reached, offset - MAX_GAP));
    const bytes = new Uint8Array(offset - start + into.length);
    await this.#fill(bytes, start, start);
    into.set(bytes.subarray(offset - start));
  }

  async #read(into: Uint8Array): Promise<void> {
    for (let filled = 0; filled < into.length;) {
      const response = this.#body.read(into.subarray(filled));
      const count = typeof response === "number" ? response : await response;
      if (count === 0) throw new Error(`a response ended at ${this.#position} without an error`);
      filled += count;
      this.#position += count;
      this.#meter.bytes += count;
    }
  }
}
