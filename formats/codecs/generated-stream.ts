import { withRead, type ByteStream } from "../helpers/byte-stream.ts";
import { copyBytes } from "../helpers/bytes.ts";
import { closedStream } from "./errors.ts";

/** A number counts zeros. */
export type BytesOrZeros = Uint8Array | number;

/**
 * Reads the pieces of a generator as a stream. A piece is fully copied before the next is requested, so its buffer can be reused.
 * @param input what the generator reads; it is closed with the stream
 */
export function generatedStream(source: AsyncIterable<BytesOrZeros>, input: Pick<ByteStream, "close">): ByteStream {
  const pieces = source[Symbol.asyncIterator]();
  let pending: Uint8Array = new Uint8Array(0);
  let zeros = 0;
  let next: Promise<IteratorResult<BytesOrZeros>> | undefined;
  let isClosed = false;
  const assertOpen = (): void => {
    if (isClosed) throw closedStream();
  };
  return withRead({
    async readSparse(into) {
      assertOpen();
      while (pending.length === 0 && zeros === 0) {
        // A rejection stays in `next`: a generator that has thrown would report a normal end.
        const { done, value } = await (next ??= pieces.next()).finally(assertOpen);
        if (done === true) return 0;
        if (typeof value === "number") zeros = value;
        else pending = value;
        next = undefined;
      }
      const count = Math.min(zeros, into.length);
      zeros -= count;
      if (count > 0) return -count;
      const part = pending.subarray(0, into.length);
      copyBytes(into, part);
      pending = pending.subarray(part.length);
      return part.length;
    },
    close() {
      if (isClosed) return;
      isClosed = true;
      return input.close();
    },
  });
}
