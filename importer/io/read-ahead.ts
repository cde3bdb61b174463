/**
 * Reads the next ranges of a local file on libuv's threads, while the caller works on the current range.
 */
import { performance } from "node:perf_hooks";
import { alignUp, MIB } from "../../formats/helpers/bytes.ts";
import { pageAligned } from "../system/page-aligned.ts";
import type { Span } from "./pieces.ts";
import type { RandomAccess } from "./random-access.ts";

/** With three, a source with a latency of 5 ms took half as long again. Each read holds a buffer of up to 2 MiB. */
export const READS_AHEAD = 8;

export interface FinishedRead<Request> {
  readonly request: Request;
  /** Valid until the next read is taken. Short only at the file's end. */
  readonly bytes: Uint8Array;
  readonly waitedMs: number;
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
  const reads: { request: Request; buffer: Buffer; count: Promise<number> }[] = [];
  const read = async ({ offset, length }: Span, buffer: Buffer): Promise<number> =>
    await file.readAt(buffer.subarray(0, length), offset);
  const waiting = requests[Symbol.iterator]();
  const startNext = (): boolean => {
    const { done, value: request } = waiting.next() as IteratorResult<Request, undefined>;
    if (done === true) return false;
    const [used, { length }] = [spare.pop(), request.input];
    const buffer = used !== undefined && used.length >= length ? used : pageAligned(alignUp(length, MIB));
    const count = read(request.input, buffer);
    count.catch(() => undefined); // thrown when its turn comes
    reads.push({ request, buffer, count });
    return true;
  };
  try {
    for (;;) {
      while (reads.length < depth && startNext());
      const [oldest] = reads;
      if (oldest === undefined) return;
      const started = performance.now();
      const bytes = oldest.buffer.subarray(0, await oldest.count);
      yield { request: oldest.request, bytes, waitedMs: performance.now() - started };
      reads.shift();
      spare.push(oldest.buffer);
    }
  } finally {
    // Wait for the pending reads, because the caller closes the file next.
    await Promise.allSettled(reads.map(({ count }) => count));
    spare.push(...reads.map(({ buffer }) => buffer));
  }
}
