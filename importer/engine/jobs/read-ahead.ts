/**
 * Reads the input of the next jobs from a local file on libuv's threads, while the calling thread runs the current job.
 */
import { performance } from "node:perf_hooks";
import { alignUp, MIB } from "../../../formats/helpers/bytes.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { pageAligned } from "../../system/page-aligned.ts";
import type { FileJob } from "./job.ts";

/** With three, a source with a latency of 5 ms took half as long again. Each read holds a buffer of up to 2 MiB. */
export const READS_AHEAD = 8;

/**
 * Yields the jobs in order, each with its bytes. The bytes are valid until the next job is taken.
 * @param buffers keeps the buffers for the next call, which would otherwise leave them as garbage
 */
export async function* readAhead(
  jobs: Iterable<FileJob>,
  file: Pick<RandomAccess, "readAt">,
  buffers: Buffer[] = [],
): AsyncGenerator<FileJob> {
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
