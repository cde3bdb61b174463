/**
 * Streams some ranges of an export, one after the other. Many reads are in flight, since the ranges are often short.
 */
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { KIB } from "../../../formats/helpers/bytes.ts";
import type { PieceQueue, PieceRange } from "../../io/piece-queue.ts";
import type { NbdExport } from "./nbd-client.ts";
import { pendingReads } from "./pending-reads.ts";

const READ_LENGTH = 64 * KIB;
const MAX_CONCURRENT_READS = 64;

/** Requests are cheaper if several are sent together. */
const READS_AT_ONCE = 8;

export class RangesStream implements ByteStream {
  readonly #wanted: Iterator<PieceRange>;
  readonly #pieces: PieceQueue;
  /** How much of the first piece has been delivered. */
  #taken = 0;
  /** The free places in the queue. */
  #freed = MAX_CONCURRENT_READS;

  /** @param ranges aligned to the export's block size */
  constructor(client: NbdExport, ranges: Iterable<PieceRange>) {
    this.#wanted = piecesOf(ranges, Math.min(READ_LENGTH, client.maxReadLength));
    this.#pieces = pendingReads(client, MAX_CONCURRENT_READS, READ_LENGTH);
  }

  /** @throws SourceError; Interrupted if the stream is closed during the read */
  async read(into: Uint8Array): Promise<number> {
    const pieces = this.#pieces;
    if (this.#freed >= READS_AT_ONCE) this.#request();
    const { first } = pieces;
    if (first === undefined || into.length === 0) return 0;
    const count = await pieces.take(into, first.start + this.#taken);
    this.#taken += count;
    if (pieces.first !== first) [this.#taken, this.#freed] = [0, this.#freed + 1];
    return count;
  }

  /** Does not close the client, which belongs to the caller. */
  close(): void {
    this.#pieces.close();
  }

  #request(): void {
    this.#freed = 0;
    while (!this.#pieces.isClosed && !this.#pieces.isFull) {
      const next = this.#wanted.next();
      if (next.done === true) return;
      this.#pieces.add(next.value);
    }
  }
}

function* piecesOf(ranges: Iterable<PieceRange>, length: number): Generator<PieceRange> {
  for (const { start, end } of ranges)
    for (let at = start; at < end; at += length) yield { start: at, end: Math.min(end, at + length) };
}
