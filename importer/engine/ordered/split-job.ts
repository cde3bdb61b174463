/**
 * Splits the jobs whose output waits in memory for the jobs before them.
 */
import { isArrayBuffer } from "node:util/types";
import { alignDown, alignUp, MIB } from "../../../formats/helpers/bytes.ts";
import type { BlockSpec } from "../../targets/target.ts";
import { ITEM, ITEM_FIELDS, itemField, type Job } from "../jobs/job.ts";
import { blockSizeInJobs } from "./collector.ts";

/** A job is split once it covers this much of the disk. */
export const PART_LENGTH = MIB / 2;
/** Without compression, such short parts would be mostly overhead. */
const UNCOMPRESSED_PART_LENGTH = 1.5 * MIB;

/**
 * Splits a job between its rows. The cuts must not depend on the threads: an overlay's short runs of zeros are
 * written, and only longer ones free their blocks.
 * @param blocks set if the output is compressed
 */
export function splitJob(job: Job, blocks: BlockSpec | undefined): Job[] {
  const { bytes, items, positions } = job;
  // Memory that is not shared moves to one thread.
  if (isArrayBuffer(bytes.buffer)) return [job];
  const length = blocks === undefined ? UNCOMPRESSED_PART_LENGTH : PART_LENGTH;
  const parts: Job[] = [];
  for (let first = 0, end; first < positions.length; first = end) {
    ({ end } = cover(items, first, blockSizeInJobs(blocks), length));
    parts.push({
      bytes,
      items: items.slice(first * ITEM_FIELDS, end * ITEM_FIELDS),
      positions: positions.slice(first, end),
    });
  }
  return parts;
}

/** The rows from `first` on that reach `limit`, and the length of the blocks that they touch. */
export function cover(items: Float64Array, first: number, size = 1, limit = Infinity): { end: number; length: number } {
  let [end, length, reached] = [first, 0, -1];
  for (; end < items.length / ITEM_FIELDS && length < limit; end++) {
    const offset = itemField(items, end, ITEM.offset);
    const start = offset === reached ? alignUp(offset, size) : alignDown(offset, size);
    reached = offset + itemField(items, end, ITEM.length);
    length += alignUp(reached, size) - start;
  }
  return { end, length };
}
