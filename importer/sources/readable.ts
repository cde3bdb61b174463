/**
 * A caller's Node.js stream, web stream or async iterable as a source.
 */
import { Readable } from "node:stream";
import { isUint8Array } from "node:util/types";
import { copyBytes } from "../../formats/helpers/bytes.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { asError, Interrupted, SourceError, UsageError } from "../errors.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import type { Source } from "./source.ts";

export function openReadable(input: AsyncIterable<Uint8Array>): Source {
  const stream = new ReadableBytes(input);
  // Report the path of an fs.ReadStream, so that the same file is refused as the target.
  const path = "path" in input && typeof input.path === "string" ? input.path : undefined;
  return {
    name: "input stream",
    path,
    size: undefined,
    file: undefined,
    stream: () => stream,
    close: () => stream.close(),
  };
}

class ReadableBytes implements ByteStream {
  readonly #input: AsyncIterable<unknown>;
  readonly #chunks: AsyncIterator<unknown>;
  readonly #closing = new AbortController();
  readonly #yielder = new EventLoopYielder();
  #rest: Uint8Array = new Uint8Array(0);

  constructor(input: AsyncIterable<Uint8Array>) {
    if (input instanceof ReadableStream && input.locked) throw new UsageError("the input stream is locked by a reader");
    // A web stream is wrapped in a Node.js stream, because its own iterator cannot cancel it during a read.
    this.#input = input instanceof ReadableStream ? Readable.fromWeb(input) : input;
    this.#chunks = this.#input[Symbol.asyncIterator]();
    // An `error` event without a listener would crash the process. The next read reports the error instead.
    if (isNodeStream(this.#input)) this.#input.on("error", () => undefined);
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#rest.length === 0) {
      await this.#yielder.due();
      const { done, value } = await this.#next();
      if (done === true) return 0;
      if (!isUint8Array(value)) {
        throw new UsageError("the input stream must yield bytes", { remedy: "Do not set an encoding on it." });
      }
      this.#rest = value;
    }
    const count = Math.min(into.length, this.#rest.length);
    copyBytes(into, this.#rest.subarray(0, count));
    this.#rest = this.#rest.subarray(count);
    return count;
  }

  close(): void {
    this.#closing.abort();
    if (isNodeStream(this.#input)) this.#input.destroy();
    else Promise.resolve(this.#chunks.return?.()).catch(() => undefined);
  }

  async #next(): Promise<IteratorResult<unknown, unknown>> {
    try {
      return await orInterrupted(this.#chunks.next(), this.#closing.signal);
    } catch (error) {
      if (error instanceof Interrupted) throw error;
      throw new SourceError("SOURCE_UNAVAILABLE", "cannot read the input stream", { cause: asError(error) });
    }
  }
}

/**
 * Checks for methods rather than with `instanceof`, because packages such as tar-stream have their own stream classes.
 */
function isNodeStream(input: object): input is Readable {
  return "on" in input && "destroy" in input;
}
