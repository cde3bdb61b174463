/**
 * A job pool that runs jobs late and out of order onto an in-memory disk, for testing the stream driver.
 */
import { FormatError } from "../../../formats/errors.ts";
import type { DiskOutlet } from "../../../importer/engine/disk-outlet.ts";
import type { JobPool } from "../../../importer/engine/threads/job-pool.ts";
import {
  ITEM,
  ITEM_FIELDS,
  itemEncoding,
  itemField,
  PLAIN,
  type Job,
  type JobResult,
} from "../../../importer/engine/jobs/job.ts";
import { extentBytes } from "../drivers/parse.ts";

export interface MemoryDisk {
  readonly outlet: DiskOutlet;
  readonly jobs: Job[];
  /** [offset, length] of each range that was zeroed. */
  readonly zeros: (readonly [number, number])[];
  /** What was written so far. */
  bytes(size: number): Buffer;
}

/** @param delay how many later submissions a job may be kept back by */
export function memoryDisk(delay = 3): MemoryDisk {
  const pieces: [number, Uint8Array][] = [];
  const jobs: Job[] = [];
  const zeros: (readonly [number, number])[] = [];
  const waiting: { job: Job; done: ((result: JobResult) => void) | undefined }[] = [];
  const runOne = (index: number): void => {
    const [entry] = waiting.splice(index, 1);
    if (entry === undefined) return;
    run(entry.job, pieces);
    entry.done?.({ zeroRanges: new Float64Array(0) });
  };
  const pool: JobPool = {
    expectDecoding: () => undefined,
    submit(job, done) {
      jobs.push(job);
      waiting.push({ job, done });
      if (waiting.length > delay) runOne(waiting.length - 2);
      return Promise.resolve();
    },
    waitForJob() {
      if (waiting.length === 0) return Promise.resolve(false);
      runOne(waiting.length - 1);
      return Promise.resolve(true);
    },
    async drain() {
      while (await pool.waitForJob());
    },
    close: () => Promise.resolve(),
  };
  const outlet: DiskOutlet = {
    pool,
    data: () => undefined,
    zero: (offset, length) => void zeros.push([offset, length]),
    hole: (offset, length) => void zeros.push([offset, length]),
    inline: (bytes, offset) => void pieces.push([offset, Uint8Array.from(bytes)]),
    jobDone: () => undefined,
    settle: () => Promise.resolve(),
    checkFits: () => undefined,
  };
  return {
    outlet,
    jobs,
    zeros,
    bytes(size) {
      const disk = Buffer.alloc(size);
      for (const [offset, bytes] of pieces) disk.set(bytes, offset);
      return disk;
    },
  };
}

function run(job: Job, pieces: [number, Uint8Array][]): void {
  for (let row = 0; row < job.items.length / ITEM_FIELDS; row++) {
    const field = (column: number): number => itemField(job.items, row, column);
    const bytes = new Uint8Array(job.bytes.subarray(job.positions[row], job.positions[row] + field(ITEM.storedLength)));
    const [offset, length, stored] = [field(ITEM.offset), field(ITEM.length), bytes.length];
    if (field(ITEM.encoding) === PLAIN) {
      if (stored !== length) throw new FormatError("FORMAT_CORRUPT", "plain data is short");
      pieces.push([offset, bytes]);
      continue;
    }
    const encoded = { offset: 0, length: stored, decodedLength: field(ITEM.decodedLength), skip: field(ITEM.skip) };
    const extent = {
      kind: "data",
      offset,
      length,
      stored: { ...encoded, encoding: itemEncoding(job.items, row) },
    } as const;
    pieces.push([offset, Uint8Array.from(extentBytes(extent, bytes))]);
  }
}
