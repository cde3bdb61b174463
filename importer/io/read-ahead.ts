/**
 * Reads the next ranges of a local file on libuv's threads, while the caller works on the current range.
 */
import { performance } from "node:perf_hooks";
import { alignUp, MIB } from "../../formats/helpers/bytes.ts";
import { pageAligned } from "../system/page-aligned.ts";
import type { Span } from "./pieces.ts";
import type { RandomAccess } from "./random-access.ts";

/** Enough to hide a latency of a few milliseconds. Each read holds a buffer of up to 2 MiB. */
export const READS_AHEAD = 8;

export interface FinishedRead<Request> {
  readonly request: Request;
  /** Valid until the next read is taken. Short only at the file's end. */
  readonly bytes: Uint8Array;
}

/**
 * Yields the requests in order, each with the bytes of its `input`.
 * @param spare keeps the buffers for the next call, which would otherwise leave them as garbage
 */
export async function* readAhead<Request extends { readonly input: Span }>(
  requests: Iterable<Request>,
  file: Pick<RandomAccess, "readAt">,
  spare: Buffer[] = [],
  depth = READS_AHEAD,
): AsyncGenerator<FinishedRead<Request>> {
  const taken: Buffer[] = [];
  const read = async ({ input: { offset, length } }: Request): Promise<{ buffer: Buffer; count: number }> => {
    const used = spare.pop();
    const buffer = used !== undefined && used.length >= length ? used : pageAligned(alignUp(length, MIB));
    taken.push(buffer);
    return { buffer, count: await file.readAt(buffer.subarray(0, length), offset) };
  };
  try {
    for await (const { request, result } of runAhead(requests, read, depth)) {
      yield { request, bytes: result.buffer.subarray(0, result.count) };
      spare.push(...taken.splice(0, 1));
    }
  } finally {
    spare.push(...taken);
  }
}

/** Yields the requests in order, each with the result of `read`, which runs for up to `depth` of them at once. */
export async function* runAhead<Request, Result>(
  requests: Iterable<Request>,
  read: (request: Request) => Promise<Result>,
  depth: number,
): AsyncGenerator<{ readonly request: Request; readonly result: Result; readonly waitedMs: number }> {
  const reads: { request: Request; result: Promise<Result> }[] = [];
  const waiting = requests[Symbol.iterator]();
  try {
    for (;;) {
      const started = performance.now();
      while (reads.length < depth) {
        const next = waiting.next();
        if (next.done === true) break;
        const result = read(next.value);
        result.catch(() => undefined); // thrown when its turn comes
        reads.push({ request: next.value, result });
      }
      const oldest = reads.shift();
      if (oldest === undefined) return;
      yield { request: oldest.request, result: await oldest.result, waitedMs: performance.now() - started };
    }
  } finally {
    // Wait for the pending reads, because the caller closes the file next.
    await Promise.allSettled(reads.map(({ result }) => result));
  }
}
