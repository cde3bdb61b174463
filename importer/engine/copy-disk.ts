/**
 * Copies a random-access image to a target: extents in virtual order, batches in host order, jobs on all threads.
 */
import type { DiskImage, Extent } from "../../formats/disk-format.ts";
import { dataRanges } from "../io/data-ranges.ts";
import { Interrupted } from "../errors.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import type { DiskOutlet } from "./disk-outlet.ts";
import { JobDownload } from "./download-jobs.ts";
import { JobPlanner, REMOTE_RUN_LENGTH, RUN_LENGTH } from "./planner.ts";

/**
 * @param image its virtual size is known
 * @param signal stops it between two batches
 * @returns once every job has succeeded
 * @throws FormatError, SourceError, TargetError: the first one stops all
 */
export async function copyDisk(
  image: DiskImage,
  file: RandomAccess,
  outlet: DiskOutlet,
  signal?: AbortSignal,
): Promise<void> {
  const turns = new EventLoopYielder();
  const isRemote = file.spec.remote !== undefined;
  const planner = new JobPlanner(file.size, isRemote ? REMOTE_RUN_LENGTH : RUN_LENGTH);
  const download = file.downloader && new JobDownload(file.downloader, outlet);
  const pause = async (): Promise<void> => {
    await turns.due();
    if (signal?.aborted === true) throw new Interrupted();
  };
  const runBatch = async (): Promise<void> => {
    await outlet.settle();
    if (download !== undefined) return await download.run(planner.jobs(), pause);
    for (const job of planner.jobs()) await outlet.pool.submit(job, (result) => outlet.jobDone(result));
  };
  const holes = dataRanges(file);
  for await (const extents of extentsAhead(image, file)) {
    for (const extent of extents) {
      for (const part of holes.split(extent)) {
        if (planner.isFull) await runBatch();
        plan(part, planner, outlet);
      }
    }
    await outlet.settle();
    // Tables without data start no job, so yield here for signals and progress.
    await pause();
  }
  await runBatch();
  await outlet.pool.drain();
  await outlet.ledger?.finish();
}

function plan(extent: Extent, planner: JobPlanner, outlet: DiskOutlet): void {
  if (extent.kind !== "data") outlet.zero(extent.offset, extent.length);
  else if (extent.stored.encoding === "inline") outlet.inline(extent.stored.bytes, extent.offset);
  else {
    if (extent.stored.encoding !== "plain") outlet.pool.expectDecoding();
    planner.add({ offset: extent.offset, length: extent.length, stored: extent.stored });
  }
}
