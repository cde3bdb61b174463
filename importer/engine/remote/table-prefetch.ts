/**
 * Decides which tables of a remote image are requested separately, and when: before the download, or as it approaches them.
 * The others arrive on the response that brings the data, which saves requests and outlives a link that expires.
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

/** As many default qcow2 tables as fit in the cache. They map 24 GiB. */
const FEW_TABLES = 48;

const MAX_BATCH_REQUESTS = 8;

/** Half of the cache. */
const MAX_BATCH_LENGTH = 2 * MIB;

/** Tables that lie this close share a request. */
const MAX_DISTANCE = 16 * 1024;

/**
 * How many gaps between known extents may be skipped to reach the next table on the open response. That saves a request,
 * but a gap that turns out to hold data costs one. No gap is skipped if all tables are prefetched anyway.
 */
const GAPS_PER_TABLE = 3;

/** Bounds the time for reading tables in advance, which needs no request if they repeat. */
const MAX_EXTENTS_AHEAD = 2 ** 20;

const MAX_TABLES_LENGTH = 3 * MIB;

/** Tables that the first GET brings too are fetched in advance only if they are this small a part of the file. */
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
  // Every parser stops where the file seems to end.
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
    // Reading on to the table would change the job order. A resumed import fails instead, which keeps its checkpoint.
    const isResumed = ledger !== undefined && (ledger.isReadingBack || ledger.skippedBytes > 0);
    const keepsPlan = isResumed && (ledger.isReadingBack || error.context.transient === true);
    if (keepsPlan || (await cache.has(table))) return false;
  }
  // The link may have expired, so the open response must not be given up.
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
  // Tables that lie together at the start arrive on the first GET before any data.
  if (first.offset <= MAX_GAP && endOf(tables.at(tables.count - 1)) <= first.offset + tables.count * first.length)
    return;
  if (!(await beginsInOrder(cache, image, tables))) return await fetch();
  // The import need not wait for these. They help if a later one refers back to a reused cluster.
  if (fitting === tables.count && fitting * first.length <= cache.size * MAX_SHARE) fetch().catch(() => undefined);
}

/** Whether the file starts with table, data, table, as an image does that was converted and never written to. */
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
 * Fetches the table `first` and some that follow, in one round trip.
 * @returns the index of the first table that is left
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
