/**
 * Splits a job into parts, since its output has to wait in memory, and may be a thousand times as long as its input.
 */
import { isArrayBuffer } from "node:util/types";
import { alignDown, alignUp } from "../../../formats/helpers/bytes.ts";
import { ITEM, ITEM_FIELDS, itemField, PLAIN, type Job } from "./job.ts";

/** Deflate and zstd expand a block by far less than this factor. */
export const MAX_EXPANSION = 1 + 1 / 16;

/**
 * Cuts a job between its rows, wherever a part has touched `length` bytes of blocks. The cuts must not depend on the
 * threads: an overlay's short runs of zeros are written, and only longer ones free their blocks.
 */
export function splitJob(job: Job, length: number, blockSize = 1): Job[] {
  const { bytes, items, positions } = job;
  // Memory that is not shared moves to one thread.
  if (isArrayBuffer(bytes.buffer)) return [job];
  const parts: Job[] = [];
  for (let first = 0, end = 0; first < positions.length; first = end) {
    for (let covered = 0, reached = -1; end < positions.length && covered < length; end++) {
      const offset = itemField(items, end, ITEM.offset);
      const start = offset === reached ? alignUp(offset, blockSize) : alignDown(offset, blockSize);
      reached = offset + itemField(items, end, ITEM.length);
      covered += alignUp(reached, blockSize) - start;
    }
    parts.push({
      ...job,
      items: items.slice(first * ITEM_FIELDS, end * ITEM_FIELDS),
      positions: positions.slice(first, end),
    });
  }
  return parts;
}

/** The bytes of the disk that a job covers, and the memory that it needs beside its input. */
export function measureJob({ items }: Job, compresses: boolean): { length: number; bytesForSlot: number } {
  let [length, decoded, unused] = [0, 0, 0];
  for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
    const wanted = itemField(items, row, ITEM.length);
    length += wanted;
    if (itemField(items, row, ITEM.encoding) === PLAIN) continue;
    decoded += wanted;
    // A cluster is decoded whole, even if only a part of it is kept.
    unused = Math.max(unused, itemField(items, row, ITEM.decodedLength) - wanted);
  }
  return { length, bytesForSlot: decoded + unused + (compresses ? Math.ceil(MAX_EXPANSION * length) : 0) };
}
