/**
 * Parses newline-delimited JSON, the format of a watch, with a limit on line length.
 */

/** etcd holds no object above 1.5 MiB; the limit is higher, because an object grows when it is escaped as JSON. */
export const MAX_OBJECT_BYTES = 8 * 1024 * 1024;

const LINE_FEED = 0x0a;

/**
 * @param pieces chunks of any size
 * @returns each parsed line; an unterminated last line is dropped, since it may be incomplete
 * @throws Error for a line above the limit, SyntaxError for invalid JSON
 */
export async function* jsonLines(pieces: AsyncIterable<Uint8Array>, maxLineBytes = MAX_OBJECT_BYTES): AsyncGenerator {
  const decoder = new TextDecoder();
  let waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  for await (const piece of pieces) {
    let start = 0;
    for (let end = piece.indexOf(LINE_FEED); end !== -1; end = piece.indexOf(LINE_FEED, start)) {
      const tail = piece.subarray(start, end);
      if (waitingBytes + tail.length > maxLineBytes) throw tooLong(maxLineBytes);
      const line = waiting.length === 0 ? tail : Buffer.concat([...waiting, tail]);
      waiting = [];
      waitingBytes = 0;
      start = end + 1;
      if (line.length > 0) yield JSON.parse(decoder.decode(line));
    }
    if (start === piece.length) continue;
    // Copy the bytes, because a view would keep the piece's larger buffer alive.
    waiting.push(Buffer.from(piece.subarray(start)));
    waitingBytes += piece.length - start;
    if (waitingBytes > maxLineBytes) throw tooLong(maxLineBytes);
  }
}

function tooLong(maxLineBytes: number): Error {
  return new Error(`a watch event exceeds ${maxLineBytes} bytes`);
}
