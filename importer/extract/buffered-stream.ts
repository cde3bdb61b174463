/**
 * A read buffer that turns many small reads into a few large ones, for archives of small files.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";

const BUFFER_LENGTH = 256 * 1024;

export class BufferedStream implements ByteStream {
  readonly #stream: ByteStream;
  readonly #buffer = new Uint8Array(BUFFER_LENGTH);
  #start = 0;
  #end = 0;

  constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  read(into: Uint8Array): number | Promise<number> {
    if (this.#start < this.#end) return this.#take(into);
    // Large reads bypass the buffer.
    if (into.length >= BUFFER_LENGTH) return this.#stream.read(into);
    const result = this.#stream.read(this.#buffer);
    return typeof result === "number" ? this.#filled(result, into) : result.then((count) => this.#filled(count, into));
  }

  close(): void | Promise<void> {
    return this.#stream.close();
  }

  #filled(count: number, into: Uint8Array): number {
    this.#start = 0;
    this.#end = count;
    return this.#take(into);
  }

  #take(into: Uint8Array): number {
    const count = Math.min(into.length, this.#end - this.#start);
    into.set(this.#buffer.subarray(this.#start, this.#start + count));
    this.#start += count;
    return count;
  }
}
