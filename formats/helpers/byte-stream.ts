import { fillZeros } from "./bytes.ts";

/**
 * A stream of bytes that can be read once.
 *
 * The consumer supplies the buffer, so one buffer can be reused and a native decoder can write directly into it. `read`
 * may be synchronous or asynchronous: files and native decoders need not wait, but sockets must.
 */
export interface ByteStream {
  /**
   * Fills `into` from its start with the next bytes.
   * @param into owned by the caller; the stream writes to it only during the call and does not keep it
   * @returns the number of bytes read, which may be less than fits; 0 at the end of the stream and on every later call
   */
  read(into: Uint8Array): number | Promise<number>;
  /**
   * Like `read`, but can report known zeros so that the caller need not scan for them. Optional; callers fall back to
   * `read`.
   * @param maxZeros a stream that knows of more zeros than `into` holds may report up to so many: see `zerosAtOnce`
   * @returns `-count` if the next `count` bytes are zeros; they are consumed, and `into` is left untouched
   */
  readSparse?(into: Uint8Array, maxZeros?: number): number | Promise<number>;
  /** Releases the stream's resources, including its input. Safe to call at any time and more than once. */
  close(): void | Promise<void>;
}

/**
 * Reads until `into` is full or the stream ends; returns how many bytes.
 * @param enough stop once this many bytes have been read
 */
export async function readFully(stream: ByteStream, into: Uint8Array, enough = into.length): Promise<number> {
  let filled = 0;
  while (filled < enough) {
    const answer = stream.read(into.subarray(filled));
    const count = typeof answer === "number" ? answer : await answer;
    if (count === 0) break;
    filled += count;
  }
  return filled;
}

export function bytesStream(bytes: Uint8Array): ByteStream {
  let position = 0;
  return {
    read(into) {
      const part = bytes.subarray(position, position + into.length);
      into.set(part);
      position += part.length;
      return part.length;
    },
    close: () => undefined,
  };
}

/** Calls `stream.readSparse`, or `read` if the stream does not implement it. */
export function readSparse(stream: ByteStream, into: Uint8Array, maxZeros?: number): number | Promise<number> {
  return stream.readSparse?.(into, maxZeros) ?? stream.read(into);
}

/** Completes a stream that has only `readSparse`. */
export function withRead(stream: Required<Omit<ByteStream, "read">>): ByteStream {
  return { ...stream, read: (into) => asRead(stream.readSparse(into), into) };
}

/** How many of the known zeros to report. A long run is cut to a multiple of the buffer, which keeps the reader's blocks aligned. */
export function zerosAtOnce(known: number, into: Uint8Array, maxZeros = into.length): number {
  const count = Math.min(known, maxZeros);
  return count <= into.length ? count : count - (count % into.length);
}

/** Converts a result of `readSparse` to one of `read` by writing the reported zeros into the buffer. */
export function asRead(answer: number | Promise<number>, into: Uint8Array): number | Promise<number> {
  return typeof answer === "number" ? written(answer, into) : answer.then((count) => written(count, into));
}

function written(count: number, into: Uint8Array): number {
  if (count < 0) fillZeros(into, 0, -count);
  return Math.abs(count);
}

export interface SeekableFile {
  readonly size: number;
  readAt(into: Uint8Array, offset: number): number | Promise<number>;
}
