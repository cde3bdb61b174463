/**
 * Copies a random-access image to a target, in the order that suits its source.
 */
import type { DiskImage } from "../../formats/disk-format.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { DiskOutlet } from "./disk-outlet.ts";
import { copyLocalDisk } from "./local/copy-local-disk.ts";
import type { ReadOptions } from "./local/read-jobs.ts";
import { copyInBatches } from "./remote/copy-in-batches.ts";
import { RemoteCopier } from "./remote/copy-remote-disk.ts";

/**
 * @param image must have a known virtual size
 * @returns once every job has succeeded
 * @throws FormatError, SourceError, TargetError, Interrupted: the first error stops all jobs
 */
export async function copyDisk(
  image: DiskImage,
  file: RandomAccess,
  outlet: DiskOutlet,
  options: ReadOptions = {},
): Promise<void> {
  const { downloader } = file;
  const { signal } = options;
  if (downloader === undefined) await copyLocalDisk(image, file, outlet, options);
  else if (outlet.ledger?.countsBatches === true) await copyInBatches(image, file, downloader, outlet, signal);
  else await new RemoteCopier(file, outlet, signal).copy(image);
  await outlet.pool.drain();
  await outlet.ledger?.finish();
}
