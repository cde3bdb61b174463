import type { ByteStream } from "../helpers/byte-stream.ts";
import { closedStream } from "./errors.ts";

/**
 * Reads the pieces of a generator as a stream. A piece is fully copied before the next is requested, so its buffer can be reused.
 * @param input what the generator reads; it is closed with the stream
 */
export function generatedStream(source: AsyncIterable<Uint8Array>, input: Pick<ByteStream, "close">): ByteStream {
  const pieces = source[Symbol.asyncIterator]();
  let pending: Uint8Array = new Uint8Array(0);
  let next: Promise<IteratorResult<Uint8Array>> | undefined;
  let isClosed = false;
  const assertOpen = (): void => {
    if (isClosed) throw closedStream();
  };
  return {
    async read(into) {
      assertOpen();
      while (pending.length === 0) {
        // A rejection stays in `next`: a generator that has thrown would report a normal end.
        const { done, value } = await (next ??= pieces.next()).finally(assertOpen);
        if (done === true) return 0;
        [pending, next] = [value, undefined];
      }
      const part = pending.subarray(0, into.length);
      into.set(part);
      pending = pending.subarray(part.length);
      return part.length;
    },
    close() {
      if (isClosed) return;
      isClosed = true;
      return input.close();
    },
  };
}
