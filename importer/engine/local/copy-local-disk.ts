/**
 * Copies a local image to a target, a batch of extents at a time.
 *
 * The default is disk order, whatever the order in the image file. A filesystem allocates blocks in the order of the
 * writes, so any other order leaves the disk's file fragmented.
 */
import type { DiskImage } from "../../../formats/disk-format.ts";
import { dataBytesFrom } from "../../io/data-bytes.ts";
import { dataRanges } from "../../io/data-ranges.ts";
import { extentsAhead } from "../../io/extents-ahead.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import { interruptionPoint } from "../../system/event-loop-yielder.ts";
import { PAGE } from "../../system/page-aligned.ts";
import { routeExtent, type DiskOutlet } from "../disk-outlet.ts";
import { ENCODED_RUN_LENGTH, JobPlanner, RUN_LENGTH } from "../jobs/planner.ts";
import { PART_LENGTH } from "../threads/plan-threads.ts";
import { localJobs } from "./local-jobs.ts";
import { JobReader, type ReadOptions } from "./read-jobs.ts";

/** Resolves once all jobs are submitted. */
export async function copyLocalDisk(
  image: DiskImage,
  file: RandomAccess,
  outlet: DiskOutlet,
  options: ReadOptions,
): Promise<void> {
  const yieldTurn = interruptionPoint(options.signal);
  // A compressed output has more jobs under way, on all threads.
  const runLength = Math.min(runLengthOf(file), outlet.minHoleLength === undefined ? Infinity : PART_LENGTH.compressed);
  const planner = new JobPlanner(file.size, runLength);
  const reader = new JobReader(file, outlet, options);
  const runBatch = async (): Promise<void> => {
    await outlet.settle();
    // Further threads run only to decode or compress, and each has the buffers of several jobs.
    // An ordered output gets the same jobs whatever the threads.
    const length =
      outlet.pool.threads === 1 && outlet.isOrdered !== true ? runLength : Math.min(runLength, ENCODED_RUN_LENGTH);
    const order = options.fileOrder === true ? planner.hostOrder() : undefined;
    await reader.run(localJobs(planner.cutItems(length, order), file.size, length, options.fileOrder));
  };
  const holes = dataRanges(file, outlet.minHoleLength);
  let listedBytes = 0;
  let needsTotal = outlet.estimateData !== undefined;
  for await (const extents of extentsAhead(image, file)) {
    for (const extent of extents) {
      for (const part of holes.split(extent)) {
        if (planner.isFull && needsTotal) {
          outlet.estimateData?.(listedBytes + (await dataBytesFrom(part.offset, { image, file, holes }, yieldTurn)));
          needsTotal = false;
        }
        // Inline data is written at once, and would overtake the batch.
        const isInline = part.kind === "data" && part.stored.encoding === "inline";
        if (planner.isFull || (isInline && outlet.isOrdered === true)) await runBatch();
        const data = routeExtent(part, outlet);
        if (data !== undefined) planner.add(data);
        listedBytes += data?.length ?? 0;
      }
    }
    await outlet.settle();
    // A stretch of the disk without data starts no job, so nothing above has yielded to the event loop.
    await yieldTurn();
  }
  await runBatch();
}

/** Under a low rate limit jobs are short, so that the writes are as even as the reads. */
function runLengthOf({ pace }: RandomAccess): number {
  return Math.min(RUN_LENGTH, Math.max(PAGE, 2 ** Math.floor(Math.log2(pace?.pieceLength ?? Infinity))));
}
