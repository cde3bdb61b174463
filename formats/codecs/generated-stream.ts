import type { ByteStream } from "../byte-stream.ts";

/**
 * Reads the pieces of a generator as a stream. A piece is fully copied before the next is requested, so its buffer can be reused.
 * @param input what the generator reads; it is closed with the stream
 */
export function generatedStream(pieces: AsyncGenerator<Uint8Array>, input: ByteStream): ByteStream {
  let pending: Uint8Array = new Uint8Array(0);
  return {
    async read(into) {
      while (pending.length === 0) {
        const next = await pieces.next();
        if (next.done === true) return 0;
        pending = next.value;
      }
      const part = pending.subarray(0, into.length);
      into.set(part);
      pending = pending.subarray(part.length);
      return part.length;
    },
    close: () => input.close(),
  };
}
