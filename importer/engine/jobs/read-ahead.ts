/**
 * Reads the input of the next jobs from a local file on libuv's threads, while the calling thread runs the current job.
 */
import { performance } from "node:perf_hooks";
import { alignUp, MIB } from "../../../formats/helpers/bytes.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { pageAligned } from "../../system/page-aligned.ts";
import type { FileJob } from "./job.ts";

/** One fewer than the size of libuv's thread pool, which leaves a thread free to flush the target. */
export const READS_AHEAD = 3;

/** Yields the jobs in order, each with its bytes. The bytes are valid until the next job is taken. */
export async function* readAhead(jobs: Iterable<FileJob>, file: Pick<RandomAccess, "readAt">): AsyncGenerator<FileJob> {
  const buffers: Buffer[] = [];
  const reads: Promise<readonly [FileJob, Uint8Array]>[] = [];
  const read = async (job: FileJob): Promise<readonly [FileJob, Uint8Array]> => {
    const { offset, length } = job.input;
    const spare = buffers.length === READS_AHEAD ? buffers.shift() : undefined;
    const buffer = spare !== undefined && spare.length >= length ? spare : pageAligned(alignUp(length, MIB));
    buffers.push(buffer);
    const count = await file.readAt(buffer.subarray(0, length), offset);
    return [job, buffer.subarray(0, count)];
  };
  const oldest = async (): Promise<FileJob> => {
    const started = performance.now();
    const [job, bytes] = await (reads.shift() as (typeof reads)[number]);
    return { ...job, input: { ...job.input, ahead: { bytes, waitedMs: performance.now() - started } } };
  };
  try {
    for (const job of jobs) {
      const reading = read(job);
      // Prevents an unhandled rejection. The error is not lost: `oldest()` awaits this promise later and throws it.
      reading.catch(() => undefined);
      if (reads.push(reading) === READS_AHEAD) yield await oldest();
    }
    while (reads.length > 0) yield await oldest();
  } finally {
    // Wait for the pending reads, because the caller closes the file next.
    await Promise.allSettled(reads);
  }
}
