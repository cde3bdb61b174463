/**
 * Reads a Node.js stream into the consumer's buffers.
 *
 * The socket's chunks are queued and copied only once; `read()` or `for await` would concatenate them first. The socket
 * is paused while the queue is full.
 */
import type { Readable } from "node:stream";
import { copyBytes } from "../../formats/bytes.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";

/** The high-water mark: four chunks of 64 KiB. */
const ENOUGH = 256 * 1024;

/** Node.js's code for a stream that closed early. */
const PREMATURE = "ERR_STREAM_PREMATURE_CLOSE";

export class ReadableBody implements ByteStream {
  readonly #stream: Readable;
  readonly #pieces: Buffer[] = [];
  #queued = 0;
  #taken = 0;
  #isPaused = false;
  #end: { readonly error: Error | undefined } | undefined;
  #wake: (() => void) | undefined;

  constructor(stream: Readable) {
    this.#stream = stream;
    stream.on("data", (piece: Buffer) => this.#add(piece));
    stream.on("end", () => this.#finish(undefined));
    stream.on("error", (error) => this.#finish(error));
    stream.on("close", () => this.#finish(Object.assign(new Error("closed"), { code: PREMATURE })));
  }

  read(into: Uint8Array): number | Promise<number> {
    if (this.#queued > 0) return this.#take(into);
    if (this.#end !== undefined) return this.#ended(this.#end.error);
    return this.#waitAndTake(into);
  }

  /** Drops the queue. The stream's owner closes the stream. */
  close(): void {
    this.#pieces.length = 0;
    this.#queued = 0;
  }

  async #waitAndTake(into: Uint8Array): Promise<number> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    if (this.#queued > 0) return this.#take(into);
    return this.#ended(this.#end?.error);
  }

  #ended(error: Error | undefined): number {
    if (error !== undefined) throw error;
    return 0;
  }

  #take(into: Uint8Array): number {
    let filled = 0;
    while (filled < into.length && this.#queued > 0) {
      const [piece] = this.#pieces;
      if (piece === undefined) break;
      const count = Math.min(piece.length - this.#taken, into.length - filled);
      copyBytes(into, piece.subarray(this.#taken, this.#taken + count), filled);
      filled += count;
      this.#taken += count;
      this.#queued -= count;
      if (this.#taken < piece.length) break;
      this.#pieces.shift();
      this.#taken = 0;
    }
    if (this.#isPaused && this.#queued < ENOUGH / 2) {
      this.#isPaused = false;
      this.#stream.resume();
    }
    return filled;
  }

  #add(piece: Buffer): void {
    if (piece.length === 0 || this.#end !== undefined) return;
    this.#pieces.push(piece);
    this.#queued += piece.length;
    if (this.#queued >= ENOUGH) {
      this.#isPaused = true;
      this.#stream.pause();
    }
    this.#wakeReader();
  }

  #finish(error: Error | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#wakeReader();
  }

  #wakeReader(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}
