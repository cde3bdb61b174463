/**
 * Routes a disk's extents: data to the job pool, zeros to the target.
 */
import type { Extent } from "../../formats/disk-format.ts";
import { TargetError } from "../errors.ts";
import type { Target } from "../targets/target.ts";
import type { JobLedger } from "./jobs/job-ledger.ts";
import type { JobPool } from "./threads/job-pool.ts";
import { inlineJob, type JobResult } from "./jobs/job.ts";
import type { DataExtent } from "./jobs/planner.ts";

export interface DiskOutlet {
  readonly pool: JobPool;
  /** Holes shorter than this many bytes are written with the data around them. Set for a compressed output. */
  readonly minHoleLength?: number | undefined;
  /** Whether the order of the data decides where the target puts it. */
  readonly isOrdered?: boolean;
  /** Tracks finished jobs and saves checkpoints. Set only for a resumable import. */
  readonly ledger?: JobLedger | undefined;
  /**
   * Checks that a range ending at `end` fits on the target. Without this check, zeros beyond the end of a device would
   * go unnoticed, and an oversized stream would be read in full.
   * @throws TargetError TARGET_TOO_SMALL
   */
  checkFits(end: number): void;
  /** Reports a range whose data is about to be written. */
  data(offset: number, length: number): void;
  /** Reports a range that reads as zeros. */
  zero(offset: number, length: number): void;
  /** Reports an unallocated range. It reads as zeros, except in an overlay. */
  hole(offset: number, length: number): void;
  /** Writes data that the parser supplies itself. */
  inline(bytes: Uint8Array, offset: number): void;
  /** Records the zero ranges that a finished job found. */
  jobDone(result: JobResult): void;
  /** Called between batches of extents. Zeroes some of the collected zero ranges if there are too many to keep. */
  settle(): Promise<void>;
  /**
   * Lets a range of the target be zeroed with one request before its data is written, instead of with one request per
   * hole afterwards. Set only for a raw stream, whose size is unknown.
   */
  readonly zeros?: Pick<Target["zeros"], "wantsAhead" | "ahead">;
  /** Receives an estimate of the disk's total bytes of data, used to show progress until all tables are read. */
  estimateData?(dataBytes: number): void;
}

/** The part of an outlet that a download uses. */
export interface CopyOutlet extends Omit<DiskOutlet, "pool" | "checkFits" | "zeros"> {
  readonly pool: Pick<JobPool, "submit" | "waitForJob"> & Partial<Pick<JobPool, "expectDecoding" | "counters">>;
  /** Whether the disk from this offset on has become unnecessary, so that a download may leave it out. */
  skipsFrom?(offset: number): boolean;
}

/** Reports an extent to the outlet. @returns the extent if a job has to copy its data, otherwise undefined */
export function routeExtent(extent: Extent, outlet: CopyOutlet): DataExtent | undefined {
  outlet[extent.kind](extent.offset, extent.length);
  if (extent.kind !== "data") return undefined;
  if (extent.stored.encoding === "inline") outlet.inline(extent.stored.bytes, extent.offset);
  else {
    if (extent.stored.encoding !== "plain" && extent.stored.encoding !== "vhd-block") outlet.pool.expectDecoding?.();
    return { offset: extent.offset, length: extent.length, stored: extent.stored };
  }
  return undefined;
}

/**
 * @param size what the source states as the disk's size
 * @throws TargetError TARGET_TOO_SMALL
 */
export function checkFits({ capacity, name }: Target, end: number, size?: number): void {
  if (capacity === undefined || end <= capacity) return;
  throw new TargetError("TARGET_TOO_SMALL", `the disk does not fit on ${name} (${capacity} bytes)`, {
    ...(size !== undefined && { remedy: `Choose a larger device: the disk needs at least ${size} bytes.` }),
    context: { capacity, end },
  });
}

export function diskOutlet(target: Target, pool: JobPool, signal?: AbortSignal): DiskOutlet {
  const { zeros } = target;
  const outlet: DiskOutlet = {
    pool,
    minHoleLength: target.blocks?.size,
    isOrdered: target.isOrdered === true,
    checkFits: (end) => checkFits(target, end),
    data: (offset, length) => zeros.remove(offset, length),
    zero: (offset, length) => zeros.add(offset, length),
    hole: (offset, length) => zeros.add(offset, length),
    settle: () => zeros.settle(signal),
    inline: (bytes, offset) => pool.submitNow(inlineJob(bytes, offset), (result) => outlet.jobDone(result)),
    jobDone: ({ zeroRanges }) => {
      // On resuming, the ranges of finished jobs are read back from the target and checked. So with checkpoints, a
      // job's zero ranges must be written before the next checkpoint (`isDue`), instead of at the end.
      const isDue = target.checkpoints?.isInUse === true;
      for (let i = 0; i < zeroRanges.length; i += 2) zeros.add(zeroRanges[i] ?? 0, zeroRanges[i + 1] ?? 0, isDue);
    },
  };
  return outlet;
}
