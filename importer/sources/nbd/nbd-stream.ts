/**
 * Streams a whole disk from an NBD server, and skips ranges that read as zeros. Block status is requested
 * incrementally, because some servers take seconds per gigabyte.
 */
import { asRead, zerosAtOnce, type ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { alignDown, alignUp } from "../../../formats/helpers/bytes.ts";
import { Interrupted } from "../../errors.ts";
import type { PieceQueue, PieceRange } from "../../io/piece-queue.ts";
import type { NbdExport } from "./nbd-client.ts";
import { pendingReads } from "./pending-reads.ts";

/** The limit on the total bytes of all reads in flight. */
const WINDOW_LENGTH = 6 * 1024 * 1024;

const MAX_CONCURRENT_READS = 64;

/** The number of bytes that one block status request asks about. */
const STATUS_LENGTH = 1024 * 1024 * 1024;

/** A server that is slow to report block status is not asked ahead for longer than this. */
const MAX_SURVEY_MS = 5000;

interface Run {
  readonly end: number;
  readonly isZero: boolean;
}

export class NbdStream implements ByteStream {
  readonly #client: NbdExport;
  readonly #readLength: number;
  readonly #end: number;
  readonly #pieces: PieceQueue;
  /** The extents from the last block status reply. */
  #runs: Run[] = [];
  /**
   * `#at` is the next byte to deliver and `#asked` the next byte to request. `#atRun` and `#askedRun` are the indexes
   * in `#runs` of the extents that contain those bytes.
   */
  #at: number;
  #atRun = 0;
  #asked: number;
  #askedRun = 0;
  /** The zeros that were delivered, and those that `#survey` has found. */
  readonly #zeros = { passed: 0, found: 0 };
  #isSurveyed = false;
  #skipped: PieceRange | undefined;

  /** @param readLength the longest read, unless the server's limit is lower */
  constructor(client: NbdExport, readLength: number, range: PieceRange = { start: 0, end: client.size }) {
    this.#client = client;
    this.#readLength = Math.min(alignUp(readLength, client.blockSize), client.maxReadLength);
    this.#at = this.#asked = range.start;
    this.#end = range.end;
    const atOnce = Math.min(MAX_CONCURRENT_READS, WINDOW_LENGTH / this.#readLength);
    this.#pieces = pendingReads(client, atOnce, this.#readLength);
  }

  /** @throws SourceError; Interrupted if the stream is closed during the read */
  async read(into: Uint8Array): Promise<number> {
    return await asRead(this.readSparse(into), into);
  }

  async readSparse(into: Uint8Array, maxZeros?: number): Promise<number> {
    if (this.#pieces.isClosed || into.length === 0 || this.#at === this.#end) return 0;
    if (this.#atRun === this.#runs.length) await this.#learn();
    const run = this.#runs[this.#atRun];
    if (this.#pieces.isClosed || run === undefined) throw new Interrupted();
    this.#request();
    const count = run.isZero
      ? zerosAtOnce(run.end - this.#at, into, maxZeros)
      : await this.#pieces.take(into, this.#at);
    this.#at += count;
    if (run.isZero) this.#zeros.passed += count;
    if (this.#at === run.end) this.#atRun += 1;
    return run.isZero ? -count : count;
  }

  /** Reports a range of whole blocks as zeros. Call it before the first read. */
  skip(range: PieceRange): void {
    this.#skipped = range;
  }

  /** Does not close the client, which belongs to the caller. */
  close(): void {
    this.#pieces.close();
  }

  /** Leaves out the zeros that are known. @param surveys looks for those ahead too, in the background */
  progress(surveys: boolean): { done: number; total: number } {
    // If the connection fails, the reads report that.
    if (surveys && !this.#isSurveyed) this.#survey().catch(() => undefined);
    const { passed, found } = this.#zeros;
    const done = this.#at - passed;
    return { done, total: Math.max(done, this.#end - Math.max(passed, found)) };
  }

  async #survey(): Promise<void> {
    this.#isSurveyed = true;
    const deadline = performance.now() + MAX_SURVEY_MS;
    for (let at = 0; at < this.#end && !this.#pieces.isClosed && performance.now() < deadline;) {
      const status = await this.#client.blockStatus(at, Math.min(STATUS_LENGTH, this.#end - at));
      if (status === undefined) return;
      for (const { length, isZero } of status) {
        if (isZero) this.#zeros.found += length;
        at += length;
      }
      at = alignUp(at, this.#client.blockSize);
    }
  }

  /** Fetches the next block status. If the server provides none, the whole range counts as data. */
  async #learn(): Promise<void> {
    const skipped = this.#skipped;
    const limit = skipped !== undefined && this.#at < skipped.start ? skipped.start : this.#end;
    const until = Math.min(limit, this.#at + STATUS_LENGTH);
    const { blockSize } = this.#client;
    const status =
      this.#at === skipped?.start
        ? [{ length: skipped.end - skipped.start, isZero: true }]
        : await this.#client.blockStatus(this.#at, until - this.#at);
    this.#runs = [];
    this.#atRun = this.#askedRun = 0;
    let [reported, end] = [this.#at, this.#at];
    for (const { length, isZero } of status ?? []) {
      reported += length;
      // Extents need not be aligned to the block size, but requests must be. A block with any data is read whole.
      const edge = Math.min(limit, (isZero && reported < this.#end ? alignDown : alignUp)(reported, blockSize));
      if (edge > end) this.#runs.push({ end: (end = edge), isZero });
    }
    if (this.#runs.length > 0) return;
    this.#runs.push({ end: status === undefined ? until : Math.min(until, this.#at + blockSize), isZero: false });
  }

  /**
   * Keeps the read queue full, also across holes: a fragmented disk would otherwise cost a round trip for each extent.
   */
  #request(): void {
    while (!this.#pieces.isFull) {
      const run = this.#runs[this.#askedRun];
      if (run === undefined) return;
      const end = run.isZero ? run.end : Math.min(run.end, this.#asked + this.#readLength);
      if (!run.isZero) this.#pieces.add({ start: this.#asked, end });
      this.#asked = end;
      if (end === run.end) this.#askedRun += 1;
    }
  }
}
