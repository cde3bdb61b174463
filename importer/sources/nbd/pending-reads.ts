/**
 * The reads that a stream has in flight, and their buffers.
 */
import { PieceQueue } from "../../io/piece-queue.ts";
import type { NbdExport } from "./nbd-client.ts";

/**
 * A reply gets its buffer only when it arrives, and it gets the one that was freed last. That buffer is still in the
 * CPU's cache, so it is cheaper to fill.
 * @param readLength the longest read
 */
export function pendingReads(client: NbdExport, atOnce: number, readLength: number): PieceQueue {
  const spare: ArrayBufferLike[] = [];
  const allocate = (length: number): Buffer => Buffer.from(spare.pop() ?? new ArrayBuffer(readLength), 0, length);
  return new PieceQueue(atOnce, {
    fetch: ({ start, end }) => client.read(start, end - start, allocate),
    taken: ({ buffer }) => spare.push(buffer),
  });
}
