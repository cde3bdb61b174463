/**
 * Shows a stream's bytes to a callback as they pass, for a checksum.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";

export class WatchedStream implements ByteStream {
  readonly #stream: ByteStream;
  readonly #watch: (bytes: Uint8Array) => void;

  /** @param watch gets no bytes at the stream's end, and may throw to fail the read */
  constructor(stream: ByteStream, watch: (bytes: Uint8Array) => void) {
    this.#stream = stream;
    this.#watch = watch;
  }

  read(into: Uint8Array): number | Promise<number> {
    if (into.length === 0) return 0;
    const result = this.#stream.read(into);
    return typeof result === "number" ? this.#passed(into, result) : result.then((count) => this.#passed(into, count));
  }

  close(): void | Promise<void> {
    return this.#stream.close();
  }

  #passed(into: Uint8Array, count: number): number {
    this.#watch(into.subarray(0, count));
    return count;
  }
}
