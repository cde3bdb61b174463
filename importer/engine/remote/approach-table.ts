/**
 * Decides how a running download gets the image's next table.
 */
import type { DiskTables } from "../../../formats/disk-format.ts";
import { SourceError } from "../../errors.ts";
import type { PieceDownloader, ReadCache } from "../../io/pieces.ts";
import { FEW_TABLES, prefetchTables } from "../../io/table-prefetch.ts";
import type { JobLedger } from "../jobs/job-ledger.ts";
import type { FileSweep } from "./file-sweep.ts";

/**
 * To read a table from the HTTP response that is already open, the download may have to skip gaps between the known
 * extents. Each table that it reaches allows this many more gaps. Skipping saves a request for the table, but costs a
 * request if a gap turns out to hold data. The allowance does not grow if all tables are prefetched anyway.
 */
const GAPS_PER_TABLE = 3;

export interface Network {
  readonly downloader: PieceDownloader;
  readonly cache: ReadCache;
}

interface RunningCopy extends Network {
  readonly sweep: FileSweep;
  readonly ledger: JobLedger | undefined;
}

/**
 * Prepares the download for the table with this index: either downloads the data that lies before the table, or fetches
 * the table into the cache with a separate request.
 * @returns whether the table is to be read next from the HTTP response that carries the data
 */
export async function approachTable(tables: DiskTables, index: number, copy: RunningCopy): Promise<boolean> {
  const { cache, downloader, sweep, ledger } = copy;
  const table = tables.at(index);
  const isReached = await sweep.planTowards(table, tables.count > FEW_TABLES ? GAPS_PER_TABLE : 0);
  const isFlowing = ledger?.isReadingBack !== true && downloader.isAt(sweep.nextInput ?? table);
  if (isFlowing) await sweep.run();
  if (await cache.has(table)) return false;
  if (isFlowing && isReached) return true;
  try {
    await prefetchTables(cache, tables, index);
    return false;
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    // The prefetch has failed. The fallback below reorders the jobs, and a checkpoint is valid only for the original
    // order. So a resumed import skips the fallback while it is still reading back finished jobs, or if the error is
    // temporary. The caller then requests the table again, or fails.
    const isResumed = ledger !== undefined && (ledger.isReadingBack || ledger.skippedBytes > 0);
    const keepsPlan = isResumed && (ledger.isReadingBack || error.context.transient === true);
    if (keepsPlan || (await cache.has(table))) return false;
  }
  // The URL may have expired, so that no new request works. Read on in the open HTTP response up to the table.
  await sweep.planBefore(table.offset);
  await sweep.run();
  return true;
}
