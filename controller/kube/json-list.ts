/**
 * Parses a page of a Kubernetes list one item at a time, so that memory use depends on the largest object and not on
 * the page's size.
 */
import { MAX_OBJECT_BYTES } from "./json-lines.ts";

const [QUOTE, BACKSLASH, OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = Buffer.from('"\\{}[]');

/** Takes an item's place, so that the rest of the page stays valid JSON. */
const PLACEHOLDER = Buffer.from("0");

/**
 * @param pieces chunks of any size
 * @param onItem gets each object in the page's array; a list has no other array than `items`
 * @returns the page, with each item replaced by 0
 * @throws Error if an item, or the page without its items, exceeds the limit, SyntaxError for invalid or incomplete
 *   JSON
 */
export async function parseList(
  pieces: AsyncIterable<Uint8Array>,
  onItem: (item: unknown) => void,
  maxBytes = MAX_OBJECT_BYTES,
): Promise<unknown> {
  const scanner = new ItemScanner();
  const rest = new JsonText(maxBytes);
  let current = rest;
  for await (const piece of pieces) {
    let start = 0;
    for (const end of scanner.boundaries(piece)) {
      current.add(piece.subarray(start, end));
      start = end;
      if (current === rest) rest.add(PLACEHOLDER);
      else onItem(current.parse());
      current = current === rest ? new JsonText(maxBytes) : rest;
    }
    current.add(piece.subarray(start));
  }
  return rest.parse();
}

/** Finds where items start and end. It tracks only strings and nesting, and leaves syntax checks to JSON.parse. */
class ItemScanner {
  #depth = 0;
  #isInArray = false;
  #isInString = false;
  #isEscaped = false;

  /** The offsets in the next piece at which an item starts or ends. */
  boundaries(piece: Uint8Array): number[] {
    const found: number[] = [];
    for (let at = 0; at < piece.length; at++) {
      const byte = piece[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
      else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (this.#depth === 1) this.#isInArray = byte === OPEN_ARRAY;
        if (this.#depth++ === 2 && this.#isInArray) found.push(at);
      } else if ((byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) && --this.#depth === 2 && this.#isInArray) {
        found.push(at + 1);
      }
    }
    return found;
  }
}

class JsonText {
  readonly #parts: Uint8Array[] = [];
  readonly #maxBytes: number;
  #length = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  add(part: Uint8Array): void {
    this.#length += part.length;
    if (this.#length > this.#maxBytes) throw new Error(`a list item exceeds ${this.#maxBytes} bytes`);
    // A short part is copied, because a view would keep the whole underlying buffer alive.
    this.#parts.push(part.length < part.buffer.byteLength / 2 ? Buffer.from(part) : part);
  }

  parse(): unknown {
    return JSON.parse(Buffer.concat(this.#parts).toString("utf8"));
  }
}
