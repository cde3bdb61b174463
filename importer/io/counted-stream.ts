/**
 * Counts the bytes of a stream as they are served, for progress and for the summary.
 */
import { performance } from "node:perf_hooks";
import { asRead, readSparse } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";

export class CountedStream implements ByteStream {
  bytes = 0;
  /** Time spent waiting for bytes. */
  waitedMs = 0;
  readonly #stream: ByteStream;

  constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  read(into: Uint8Array): number | Promise<number> {
    return asRead(this.readSparse(into), into);
  }

  readSparse(into: Uint8Array, maxZeros?: number): number | Promise<number> {
    const started = performance.now();
    const result = readSparse(this.#stream, into, maxZeros);
    return typeof result === "number" ? this.#counted(result, started) : result.then((n) => this.#counted(n, started));
  }

  close(): void | Promise<void> {
    return this.#stream.close();
  }

  #counted(count: number, started: number): number {
    this.bytes += Math.abs(count);
    this.waitedMs += performance.now() - started;
    return count;
  }
}
