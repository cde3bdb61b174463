/**
 * Runs the jobs of a remote image: this thread downloads each job's bytes into shared memory, and the pool decodes and
 * writes them.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";
import type { FillPiece, PieceDownloader, PieceSink, Span } from "../../io/pieces.ts";
import type { CopyOutlet } from "../disk-outlet.ts";
import { addCounters } from "../jobs/counters.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import type { LedgerEntry } from "../jobs/job-ledger.ts";
import { ITEM, ITEM_FIELDS, itemField, lowestOffset, type FileJob } from "../jobs/job.ts";
import { clearUnwritten } from "../../../formats/parsing/sector-bitmap.ts";
import { splitBlock } from "./split-block.ts";

/**
 * How many bytes all connections together may have requested. A large window costs no memory, because each job is
 * written as it arrives, without waiting for earlier jobs.
 */
const WINDOW = 64 * MIB;

/**
 * A range to download, with its jobs. All jobs of a VHD block form one span, so that a single response delivers the
 * block's bitmap and then its data.
 */
interface JobSpan extends Span {
  readonly bitmapLength: number;
  readonly parts: readonly Part[];
}

interface Part {
  readonly job: FileJob;
  readonly entry: LedgerEntry | undefined;
}

export class JobDownload implements PieceSink<JobSpan> {
  readonly window = WINDOW;
  readonly #downloader: PieceDownloader;
  readonly #outlet: CopyOutlet;
  /** Buffers to reuse. There is at most one for each connection and for each job in the pool. */
  readonly #buffers = new JobBuffers(MIB);

  constructor(downloader: PieceDownloader, outlet: CopyOutlet) {
    this.#downloader = downloader;
    this.#outlet = outlet;
  }

  /**
   * Resolves once all jobs are submitted.
   * @param yieldTurn lets signals be handled while an earlier run's data is read back from the target
   */
  async run(jobs: IterableIterator<FileJob>, yieldTurn: () => Promise<void>): Promise<void> {
    await this.#outlet.settle();
    const repeated: JobSpan[] = [];
    while (this.#outlet.ledger?.isReadingBack === true) {
      const next = jobs.next();
      if (next.done === true) break;
      repeated.push(...this.#spans([next.value]));
      await yieldTurn();
    }
    await this.#downloader.download(this.#spans(jobs, repeated), this);
  }

  *#spans(jobs: Iterable<FileJob>, first: readonly JobSpan[] = []): Generator<JobSpan> {
    yield* first;
    const { ledger } = this.#outlet;
    for (const job of jobs) {
      const { bitmapLength, jobs: split } = splitBlock(job);
      const parts = split
        .map((one) => ({ job: one, entry: ledger?.add(one) }))
        .filter(({ entry }) => ledger === undefined || entry !== undefined);
      if (parts.length === 0) continue;
      // A job beyond the end of a truncated image is empty, and fails when it runs.
      yield {
        offset: Math.min(job.input.offset, this.#downloader.size),
        length: job.input.length,
        bitmapLength,
        parts,
      };
    }
  }

  admits({ parts }: JobSpan): boolean {
    const entry = parts[0]?.entry;
    return entry === undefined || this.#outlet.ledger?.admits(entry) !== false;
  }

  skips({ parts }: JobSpan): boolean {
    return parts.every(({ job }) => this.#outlet.skipsFrom?.(lowestOffset(job)));
  }

  async progress(): Promise<void> {
    const { pool, ledger } = this.#outlet;
    const changed = ledger?.changed();
    // Wait until the ledger changes or a job ends. `waitForJob` also throws the error of a failed job.
    await Promise.race([changed, pool.waitForJob().then((wasBusy) => (wasBusy ? undefined : changed))]);
  }

  async take({ offset, bitmapLength, parts }: JobSpan, fill: FillPiece): Promise<void> {
    const bitmap = new Uint8Array(bitmapLength);
    if (bitmapLength > 0) await fill(bitmap);
    for (const part of parts) {
      await this.#submit(part, async (bytes) => {
        await fill(bytes, part.job.input.offset);
        if (bitmapLength > 0) clearUnwritten(bitmap, bytes, part.job.input.offset - offset - bitmapLength);
      });
    }
  }

  async #submit({ job, entry }: Part, fill: (into: Uint8Array) => Promise<void>): Promise<void> {
    const { length } = job.input;
    const buffer = this.#buffers.take(length);
    const bytes = buffer.subarray(0, length);
    await fill(bytes);
    const { pool } = this.#outlet;
    const { items } = job;
    if (pool.counters !== undefined) addCounters(pool.counters, { bytesRead: length, reads: 1 });
    const positions = new Uint32Array(items.length / ITEM_FIELDS).map(
      (_, row) => itemField(items, row, ITEM.storedAt) - job.input.offset,
    );
    await pool.submit({ bytes, items, positions, needsCrc: entry?.needsCrc === true }, (result) => {
      this.#buffers.release(buffer);
      this.#outlet.jobDone(result);
      if (entry !== undefined) this.#outlet.ledger?.done(entry, result.crc);
    });
  }
}
