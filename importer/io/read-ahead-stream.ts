/**
 * A file with random access over the network, read as a stream: the next ranges are on their way while one is consumed, each
 * over a connection of its own. For what is compressed as a whole, and passes once.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { Interrupted } from "../errors.ts";
import { pageAligned } from "../system/page-aligned.ts";
import { PieceQueue } from "./piece-queue.ts";
import type { PieceRange } from "./piece-queue.ts";
import type { RandomAccess } from "./random-access.ts";

/**
 * The length of one range. A request costs a registry 6 ms of CPU: a layer of 303 MiB with a zlib qcow2 took 4.2 s in six
 * ranges of 1 MiB at a time, 3.7 s in three of 2 MiB, and 3.4 s in two of 16 MiB, which are 30 MB more.
 */
const PIECE_LENGTH = 2 * 1024 * 1024;

/** Ranges on their way or being taken: 6 MiB. With 20 ms of round trip that is 300 MB/s. */
const PIECES = 3;

export class ReadAheadStream implements ByteStream {
  readonly #file: RandomAccess;
  readonly #pieces: PieceQueue;
  readonly #spare: Uint8Array[] = [];
  #asked = 0;
  #at = 0;

  constructor(file: RandomAccess) {
    this.#file = file;
    this.#pieces = new PieceQueue(PIECES, {
      fetch: (range) => this.#fetch(range),
      taken: (bytes) => void this.#spare.push(bytes),
    });
  }

  /** @throws SourceError as the file does; Interrupted once it is closed */
  read(into: Uint8Array): number | Promise<number> {
    if (this.#at === this.#file.size) return 0;
    if (this.#pieces.isClosed) throw new Interrupted();
    this.#ask();
    const answer = this.#pieces.take(into, this.#at);
    return typeof answer === "number" ? this.#passed(answer) : answer.then((count) => this.#passed(count));
  }

  close(): void {
    this.#pieces.close();
    this.#file.close();
  }

  #passed(count: number): number {
    this.#at += count;
    this.#ask();
    return count;
  }

  #ask(): void {
    while (!this.#pieces.isFull && this.#asked < this.#file.size) {
      const end = Math.min(this.#asked + PIECE_LENGTH, this.#file.size);
      this.#pieces.add({ start: this.#asked, end });
      this.#asked = end;
    }
  }

  async #fetch({ start, end }: PieceRange): Promise<Uint8Array> {
    const buffer = this.#spare.pop() ?? pageAligned(PIECE_LENGTH);
    const bytes = buffer.subarray(0, end - start);
    await this.#file.readAt(bytes, start);
    return bytes;
  }
}
