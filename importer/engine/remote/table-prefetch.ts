/**
 * Decides which tables of a remote image get their own requests, and when: before the download, or as the download
 * approaches them. The other tables arrive in the same response as the data, which saves requests and still works after
 * a link has expired.
 */
import { MIB } from "../../../formats/bytes.ts";
import type { DiskFormat, DiskImage, DiskTables, Extent } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { SourceError } from "../../errors.ts";
import { driveParser } from "../../io/drive-parser.ts";
import { extentsAhead, extentsOf } from "../../io/extents-ahead.ts";
import { endOf, MAX_GAP } from "../../io/pieces.ts";
import type { PieceDownloader, ReadCache, Span } from "../../io/pieces.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import type { JobLedger } from "../jobs/job-ledger.ts";
import type { FileSweep } from "./file-sweep.ts";

/** The number of default-sized qcow2 tables that fit in the cache. Together they map 24 GiB. */
const FEW_TABLES = 48;

const MAX_BATCH_REQUESTS = 8;

/** Half the size of the read cache. */
const MAX_BATCH_LENGTH = 2 * MIB;

/** Tables at most this many bytes apart are fetched with one request. */
const MAX_DISTANCE = 16 * 1024;

/**
 * How many gaps between known extents may be skipped to reach the next table on the open response. Skipping saves a
 * request, but costs an extra request if the gap turns out to hold data. No gap is skipped if all tables are prefetched
 * anyway.
 */
const GAPS_PER_TABLE = 3;

/** Bounds the time spent reading tables in advance. Repeated tables come from the cache, so its size is no bound. */
const MAX_EXTENTS_AHEAD = 2 ** 20;

const MAX_TABLES_LENGTH = 3 * MIB;

/** Tables that the first GET delivers anyway are prefetched only if they make up at most this share of the file. */
const MAX_SHARE = 1 / 8;

export interface Network {
  readonly downloader: PieceDownloader;
  readonly cache: ReadCache;
}

interface RunningCopy extends Network {
  readonly sweep: FileSweep;
  readonly ledger: JobLedger | undefined;
}

type CachedFile = RandomAccess & ReadCache;

/**
 * Before the download: reads as many tables as the cache holds, so that the first GET can bring all the rest.
 * @throws SourceError; a damaged image is reported by the conversion itself
 */
export async function cacheTables(cache: CachedFile, format: DiskFormat): Promise<void> {
  const { size, spec } = cache;
  // When the cache is full, `readInAdvance` acts as if the file ended, which stops any parser.
  const file = { size, spec, readAt: cache.readInAdvance.bind(cache) };
  let count = 0;
  try {
    const image = await driveParser(format.open(size), file);
    if (image.tables !== undefined) return await cacheListed(cache, image, await driveParser(image.tables(), file));
    for await (const extents of extentsAhead(image, file)) {
      count += extents.length;
      if (count > MAX_EXTENTS_AHEAD) return;
    }
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
  }
}

/**
 * During the download: fetches the data before a table, or prefetches the table.
 * @returns whether the download has to read the table next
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
    // Reading on to the table would change the job order. A resumed import therefore lets the caller request the table
    // again, and fail if need be, which keeps its checkpoint.
    const isResumed = ledger !== undefined && (ledger.isReadingBack || ledger.skippedBytes > 0);
    const keepsPlan = isResumed && (ledger.isReadingBack || error.context.transient === true);
    if (keepsPlan || (await cache.has(table))) return false;
  }
  // The link may have expired, so keep the open response and read on until it reaches the table.
  await sweep.planBefore(table.offset);
  await sweep.run();
  return true;
}

async function cacheListed(cache: CachedFile, image: DiskImage, tables: DiskTables): Promise<void> {
  if (tables.count === 0) return;
  const first = tables.at(0);
  const fitting = Math.min(tables.count, FEW_TABLES, Math.floor(MAX_TABLES_LENGTH / first.length));
  const fetch = async (): Promise<void> => {
    const some = { ...tables, count: fitting };
    for (let index = 0; index < fitting;) index = await prefetchTables(cache, some, index);
  };
  // Tables that lie together at the start need no prefetch: the first GET delivers them before any data.
  if (first.offset <= MAX_GAP && endOf(tables.at(tables.count - 1)) <= first.offset + tables.count * first.length)
    return;
  if (!(await beginsInOrder(cache, image, tables))) return await fetch();
  // Prefetch in the background, since the import need not wait. Having the tables helps if a later table refers back to
  // a reused cluster.
  if (fitting === tables.count && fitting * first.length <= cache.size * MAX_SHARE) fetch().catch(() => undefined);
}

/** Whether the file starts with a table, its data, then the next table, like a converted image that was never used. */
async function beginsInOrder(cache: CachedFile, image: DiskImage, tables: DiskTables): Promise<boolean> {
  const { offset, maps } = tables.at(0);
  if (offset > MAX_GAP) return false;
  const end = tables.count > 1 ? tables.at(1).offset : Infinity;
  for await (const extents of extentsOf(image, maps, cache)) {
    const isBeyond = (extent: Extent): boolean =>
      extent.kind === "data" && extent.stored.encoding !== "inline" && endOf(extent.stored) > end;
    if (extents.some(isBeyond)) return false;
  }
  return true;
}

/**
 * Fetches the table with index `first` and some of the following tables, in one round trip.
 * @returns the index of the first table that was not fetched
 * @throws SourceError, Interrupted, once all requests have ended
 */
async function prefetchTables(cache: ReadCache, tables: DiskTables, first: number): Promise<number> {
  const spans: Span[] = [];
  let index = first;
  for (let total = 0; index < tables.count; index++) {
    const [table, last] = [tables.at(index), spans.at(-1)];
    const isNear = last !== undefined && table.offset - endOf(last) <= MAX_DISTANCE;
    total += isNear ? endOf(table) - endOf(last) : table.length;
    if (last !== undefined && (total > MAX_BATCH_LENGTH || (!isNear && spans.length === MAX_BATCH_REQUESTS))) break;
    if (isNear) spans[spans.length - 1] = { offset: last.offset, length: endOf(table) - last.offset };
    else spans.push(table);
  }
  const fetching = spans.map((span) => cache.prefetch(span));
  await Promise.allSettled(fetching);
  await Promise.all(fetching);
  return index;
}
