/**
 * Limits the rate at which local bytes are read. The main thread starts every read, and waits for the limit without
 * blocking, so signals are still handled.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import type { Pace, RandomAccess } from "./random-access.ts";

export function throttledFile(file: RandomAccess, pace: Pace | undefined): RandomAccess {
  if (pace === undefined) return file;
  const { spec, size } = file;
  const readAt = async (into: Uint8Array, offset: number): Promise<number> => {
    const wanted = Math.min(into.length, size - offset);
    let done = 0;
    while (done < wanted) {
      const piece = into.subarray(done, Math.min(wanted, done + pace.pieceLength));
      await pace.take(piece.length);
      const count = await file.readAt(piece, offset + done);
      done += count;
      if (count < piece.length) break;
    }
    return done;
  };
  return { spec, size, pace, readAt, close: () => file.close() };
}

export function throttledStream(stream: ByteStream, pace: Pace | undefined): ByteStream {
  if (pace === undefined) return stream;
  return {
    async read(into) {
      const count = await stream.read(into.subarray(0, pace.pieceLength));
      await pace.take(count);
      return count;
    },
    close: () => stream.close(),
  };
}
