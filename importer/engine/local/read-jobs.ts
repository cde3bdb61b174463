/**
 * Runs the jobs of a local image: libuv's threads read each job's bytes into shared memory, and the pool decodes and
 * writes them. The image is not memory-mapped, since truncating it would kill the process with SIGBUS.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { openBackgroundAccess } from "../../io/background-access.ts";
import { openCacheAdvice } from "../../io/cache-advice.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { READS_AHEAD, runAhead } from "../../io/read-ahead.ts";
import { ReadQueue } from "../../io/read-queue.ts";
import { throttledFile } from "../../io/throttle.ts";
import type { DiskOutlet } from "../disk-outlet.ts";
import { addCounters } from "../jobs/counters.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import { ITEM, ITEM_FIELDS, itemField } from "../jobs/job.ts";
import { RUN_LENGTH } from "../jobs/planner.ts";
import type { LocalJob, PlacedRead } from "./local-jobs.ts";
import { prefetching } from "./prefetch.ts";
import { SEEKS_SLOWLY, SlowSeeks } from "./slow-seeks.ts";

export interface ReadOptions {
  readonly signal?: AbortSignal;
  /** Copy each batch of extents in the order of the image file, instead of the disk's order. */
  readonly fileOrder?: boolean | undefined;
  /** May get the same note repeatedly. */
  readonly onNote?: ((note: Warning) => void) | undefined;
}

/** As many as the launcher gives libuv threads. */
const MAX_PENDING_READS = 16;

export class JobReader {
  readonly #file: RandomAccess;
  readonly #outlet: DiskOutlet;
  readonly #buffers = new JobBuffers(RUN_LENGTH);
  readonly #queue: ReadQueue;
  readonly #seeks = new SlowSeeks();
  readonly #onNote: ReadOptions["onNote"];

  constructor({ spec, pace }: RandomAccess, outlet: DiskOutlet, { signal, fileOrder = false, onNote }: ReadOptions) {
    this.#file = throttledFile(openBackgroundAccess(spec), pace);
    this.#outlet = outlet;
    // Parallel reads would reach the storage out of order.
    this.#queue = new ReadQueue(fileOrder ? 1 : MAX_PENDING_READS, signal);
    this.#onNote = fileOrder || pace !== undefined ? undefined : onNote;
  }

  /** Resolves once all jobs are submitted. @throws SourceError, and the first error of any job */
  async run(planned: IterableIterator<LocalJob>): Promise<void> {
    const { pool } = this.#outlet;
    // The kernel's reads would escape a rate limit.
    const advise = this.#file.pace ? undefined : openCacheAdvice(this.#file.spec);
    const jobs = advise === undefined ? planned : prefetching(planned, advise);
    // Each thread has jobs queued as well, which hold buffers.
    const depth = pool.threads === 1 ? READS_AHEAD : Math.min(READS_AHEAD, pool.threads);
    const loaded = runAhead(jobs, (job) => this.#load(job), depth);
    for await (const { request, result: buffer, waitedMs } of loaded) {
      const { items, positions, reads, length } = request;
      this.#seeks.add(request, waitedMs);
      if (this.#seeks.isSlow) this.#onNote?.(SEEKS_SLOWLY);
      // A stage's time is summed over the threads, and all of them wait for a late read.
      addCounters(pool.counters, { readMs: waitedMs * pool.threads, bytesRead: length, reads: reads.length });
      await pool
        .submit({ bytes: buffer.subarray(0, length), items, positions }, (result) => {
          this.#buffers.release(buffer);
          this.#outlet.jobDone(result);
        })
        .catch((error: unknown) => {
          this.#queue.fail(error);
          throw error;
        });
    }
  }

  async #load({ reads, length, items }: LocalJob): Promise<Uint8Array> {
    const buffer = this.#buffers.take(length);
    await this.#queue.run(reads, (read) => this.#read(read, buffer, items));
    return buffer;
  }

  async #read({ offset, length, position }: PlacedRead, buffer: Uint8Array, items: Float64Array): Promise<void> {
    const count = await this.#file.readAt(buffer.subarray(position, position + length), offset);
    if (count < length) cutRows(items, offset + count, offset + length);
  }
}

/** Takes [start, end) of the file out of the rows. The end of a growing file is known only once it is read. */
function cutRows(items: Float64Array, start: number, end: number): void {
  for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
    const storedAt = itemField(items, row, ITEM.storedAt);
    if (storedAt < end && storedAt + itemField(items, row, ITEM.storedLength) > start)
      items[row * ITEM_FIELDS + ITEM.storedLength] = Math.max(0, start - storedAt);
  }
}
