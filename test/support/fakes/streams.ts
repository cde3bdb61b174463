/**
 * Streams from bytes in memory, in whatever pieces a test wants.
 */
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { isFilled } from "../bytes.ts";

/** Serves `bytes` in chunks of `length(i)` bytes, every other one asynchronously. */
export function streamOf(bytes: Uint8Array, length: (piece: number) => number = () => bytes.length): ByteStream {
  let at = 0;
  let piece = 0;
  return {
    read(into) {
      const count = Math.min(into.length, bytes.length - at, Math.max(1, length(piece)));
      into.set(bytes.subarray(at, at + count));
      at += count;
      piece += 1;
      return piece % 2 === 0 ? Promise.resolve(count) : count;
    },
    close: () => undefined,
  };
}

/** Like streamOf, but reports chunks of zeros as holes. */
export function sparseStreamOf(bytes: Uint8Array, length?: (piece: number) => number): Required<ByteStream> {
  const inner = streamOf(bytes, length);
  let buffer = new Uint8Array(0);
  return {
    read: (into) => inner.read(into),
    async readSparse(into) {
      if (buffer.length < into.length) buffer = new Uint8Array(into.length);
      const count = await inner.read(buffer.subarray(0, into.length));
      const piece = buffer.subarray(0, count);
      if (count > 0 && isFilled(piece, 0)) return -count;
      into.set(piece);
      return count;
    },
    close: () => undefined,
  };
}

/** Fails after `after` bytes. */
export function failingStream(bytes: Uint8Array, after: number, error: Error): ByteStream {
  const inner = streamOf(bytes.subarray(0, after));
  return {
    async read(into) {
      const count = await inner.read(into);
      if (count === 0) throw error;
      return count;
    },
    close: () => undefined,
  };
}
