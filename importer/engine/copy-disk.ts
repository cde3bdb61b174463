/**
 * Copies a random-access image to a target, with jobs on all threads.
 *
 * Batches of extents are sorted by host offset and read in runs of up to 2 MiB. While no worker thread runs, libuv's
 * threads read ahead. The source is not memory-mapped, since truncating it would kill the process with SIGBUS.
 */
import type { DiskImage } from "../../formats/disk-format.ts";
import { dataRanges } from "../io/data-ranges.ts";
import { Interrupted } from "../errors.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { RemoteCopier } from "./remote/copy-remote-disk.ts";
import { routeExtent } from "./disk-outlet.ts";
import type { CopyOutlet } from "./disk-outlet.ts";
import { JobDownload } from "./remote/download-jobs.ts";
import type { FileJob } from "./jobs/job.ts";
import { JobPlanner, REMOTE_RUN_LENGTH, RUN_LENGTH } from "./jobs/planner.ts";
import { readAhead } from "../io/read-ahead.ts";
import { openBackgroundAccess } from "../io/background-access.ts";

/**
 * @param image must have a known virtual size
 * @param signal stops the copy between two batches of extents
 * @returns once every job has succeeded
 * @throws FormatError, SourceError, TargetError: the first error stops all jobs
 */
export async function copyDisk(
  image: DiskImage,
  file: RandomAccess,
  outlet: CopyOutlet,
  signal?: AbortSignal,
): Promise<void> {
  const turns = new EventLoopYielder();
  const pause = async (): Promise<void> => {
    await turns.due();
    if (signal?.aborted === true) throw new Interrupted();
  };
  const { downloader, cache } = file;
  if (downloader !== undefined && cache !== undefined && outlet.ledger?.countsBatches !== true)
    await new RemoteCopier(file, { downloader, cache }, outlet, pause).copy(image);
  else await copyInBatches(image, file, outlet, pause);
  await outlet.pool.drain();
  await outlet.ledger?.finish();
}

/** Lists extents in virtual order, and runs each batch of them in host order. */
async function copyInBatches(
  image: DiskImage,
  file: RandomAccess,
  outlet: CopyOutlet,
  pause: () => Promise<void>,
): Promise<void> {
  const planner = new JobPlanner(file.size, file.spec.remote === undefined ? RUN_LENGTH : REMOTE_RUN_LENGTH);
  const download = file.downloader && new JobDownload(file.downloader, outlet);
  const buffers: Buffer[] = [];
  const submit = (job: FileJob): Promise<void> => outlet.pool.submit(job, (result) => outlet.jobDone(result));
  const runBatch = async (): Promise<void> => {
    await outlet.settle();
    if (download !== undefined) return await download.run(planner.jobs(), pause);
    // Only jobs on the calling thread need read-ahead. With worker threads, reads and writes overlap anyway.
    if (outlet.pool.isInline) {
      for await (const { request: job, ...ahead } of readAhead(
        planner.jobs(),
        openBackgroundAccess(file.spec),
        buffers,
      ))
        await submit({ ...job, input: { ...job.input, ahead } });
    } else for (const job of planner.jobs()) await submit(job);
  };
  const holes = dataRanges(file, outlet.grain);
  for await (const extents of extentsAhead(image, file)) {
    for (const extent of extents) {
      for (const part of holes.split(extent)) {
        if (planner.isFull) await runBatch();
        const data = routeExtent(part, outlet);
        if (data !== undefined) planner.add(data);
      }
    }
    await outlet.settle();
    // A stretch of the disk without data starts no job, so nothing above has yielded to the event loop. Yield here, so
    // that signals are handled and progress is reported.
    await pause();
  }
  await runBatch();
}
