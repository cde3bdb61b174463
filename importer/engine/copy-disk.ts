/**
 * Copies a random-access image to a target, with jobs on all threads.
 */
import type { DiskImage } from "../../formats/disk-format.ts";
import { dataRanges } from "../io/data-ranges.ts";
import { Interrupted } from "../errors.ts";
import { dataBytesFrom } from "../io/data-bytes.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { PAGE } from "../system/page-aligned.ts";
import { RemoteCopier } from "./remote/copy-remote-disk.ts";
import { routeExtent } from "./disk-outlet.ts";
import type { CopyOutlet } from "./disk-outlet.ts";
import { JobDownload } from "./remote/download-jobs.ts";
import { ENCODED_RUN_LENGTH, JobPlanner, REMOTE_RUN_LENGTH, RUN_LENGTH } from "./jobs/planner.ts";
import { jobsInDiskOrder } from "./local/disk-order.ts";
import { JobReader } from "./local/read-jobs.ts";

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

/** Lists extents in disk order. A local image is copied in that order, and each batch of a remote one in file order. */
async function copyInBatches(
  image: DiskImage,
  file: RandomAccess,
  outlet: CopyOutlet,
  pause: () => Promise<void>,
): Promise<void> {
  const runLength = runLengthOf(file);
  const planner = new JobPlanner(file.size, runLength);
  const runner = file.downloader ? new JobDownload(file.downloader, outlet) : new JobReader(file, outlet);
  const runBatch = async (): Promise<void> => {
    await outlet.settle();
    if (runner instanceof JobDownload) return await runner.run(planner.jobs(), pause);
    // Worker threads run only to decode or compress, and each has the buffers of several jobs.
    const length = outlet.pool.isInline ? runLength : Math.min(runLength, ENCODED_RUN_LENGTH);
    await runner.run(jobsInDiskOrder(planner.pieces(length), file.size, length));
  };
  const holes = dataRanges(file, outlet.grain);
  let listedBytes = 0;
  let needsTotal = outlet.expect !== undefined && file.spec.remote === undefined;
  for await (const extents of extentsAhead(image, file)) {
    for (const extent of extents) {
      for (const part of holes.split(extent)) {
        if (planner.isFull && needsTotal) {
          outlet.expect?.(listedBytes + (await dataBytesFrom(part.offset, { image, file, holes }, pause)));
          needsTotal = false;
        }
        if (planner.isFull) await runBatch();
        const data = routeExtent(part, outlet);
        if (data !== undefined) planner.add(data);
        listedBytes += data?.length ?? 0;
      }
    }
    await outlet.settle();
    // A stretch of the disk without data starts no job, so nothing above has yielded to the event loop. Yield here, so
    // that signals are handled and progress is reported.
    await pause();
  }
  await runBatch();
}

/** Under a low rate limit jobs are short, so that the writes are as even as the reads. */
function runLengthOf({ spec, pace }: RandomAccess): number {
  if (pace === undefined) return spec.remote === undefined ? RUN_LENGTH : REMOTE_RUN_LENGTH;
  return Math.min(RUN_LENGTH, Math.max(PAGE, 2 ** Math.floor(Math.log2(pace.pieceLength))));
}
