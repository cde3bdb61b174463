/**
 * Fetches several ranges concurrently and delivers them in order.
 */
import { copyBytes } from "../../formats/helpers/bytes.ts";
import { Interrupted } from "../errors.ts";

/** `[start, end)`. */
export interface PieceRange {
  readonly start: number;
  readonly end: number;
}

interface Fetch extends PieceRange {
  readonly coming: Promise<Uint8Array>;
  bytes?: Uint8Array;
}

export interface PieceSource {
  /** Resolves to all bytes of the range. */
  readonly fetch: (range: PieceRange) => Promise<Uint8Array>;
  /** Called with a buffer from `fetch` once all its bytes have been taken, so that the buffer can be reused. */
  readonly taken?: (bytes: Uint8Array) => void;
}

export class PieceQueue {
  readonly #atOnce: number;
  readonly #source: PieceSource;
  readonly #pieces: Fetch[] = [];
  #isClosed = false;

  /** @param atOnce the most pieces in the queue, including the one being read */
  constructor(atOnce: number, source: PieceSource) {
    this.#atOnce = atOnce;
    this.#source = source;
  }

  /** The piece that `take` reads next. */
  get first(): PieceRange | undefined {
    return this.#pieces[0];
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isFull(): boolean {
    return this.#pieces.length >= this.#atOnce;
  }

  /** Requests the next range. */
  add({ start, end }: PieceRange): void {
    const piece: Fetch = { start, end, coming: this.#source.fetch({ start, end }) };
    // A failed fetch is ignored here. `take` throws its error later, when it reaches this piece.
    piece.coming.then(
      (bytes) => (piece.bytes = bytes),
      () => undefined,
    );
    this.#pieces.push(piece);
  }

  /**
   * Copies bytes of the first piece, from offset `at` on. The piece leaves the queue once its last byte is copied.
   * @returns how many bytes, at least one
   * @throws as `fetch` does; Interrupted if the queue was closed meanwhile
   */
  take(into: Uint8Array, at: number): number | Promise<number> {
    const [piece] = this.#pieces;
    if (piece === undefined) throw new Error(`no piece was requested at ${at}`);
    if (piece.bytes !== undefined) return this.#copy(piece, piece.bytes, into, at);
    return piece.coming.then((bytes) => {
      if (this.#isClosed) throw new Interrupted();
      return this.#copy(piece, bytes, into, at);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#pieces.length = 0;
  }

  #copy(piece: Fetch, bytes: Uint8Array, into: Uint8Array, at: number): number {
    const rest = bytes.subarray(at - piece.start);
    const count = Math.min(rest.length, into.length);
    copyBytes(into, rest.subarray(0, count));
    if (at + count === piece.end) {
      this.#pieces.shift();
      this.#source.taken?.(bytes);
    }
    return count;
  }
}
