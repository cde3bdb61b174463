/**
 * The report of a finished run.
 */
import type { Firmware } from "../../formats/partitions/firmware.ts";
import type { SourceVersion } from "../contract/source-version.ts";
import { sourceVersionOf } from "../sources/source-version.ts";
import type { Counters } from "../engine/jobs/counters.ts";
import type { PhaseRecord } from "../phases.ts";
import type { Context } from "./state.ts";
import type { Usage } from "./usage.ts";
import { holdsDisk, type AnyTarget } from "../extract/directory-target.ts";

/** Sizes are in bytes. */
export interface Report {
  readonly sourceVersion?: SourceVersion | undefined;
  readonly wrappers: readonly string[];
  /** The image's format, or `tar` if an archive was unpacked. */
  readonly format: string;
  /** For an archive, the total size of its files. */
  readonly virtualSize: number;
  /** The disk's final size, after any growing. */
  readonly size: number;
  readonly firmware: Firmware;
  /** Bytes taken from the source. */
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** Bytes of the disk that read as zeros and were not written. Of a delta, only those that it has zeroed. */
  readonly bytesZeroed: number;
  /** Bytes that went through a spill file. */
  readonly spilledBytes: number;
  /** Bytes of the disk that were kept from an earlier run. */
  readonly resumedBytes: number;
  /** How often an interrupted download was resumed. */
  readonly resumes: number;
  readonly phases: readonly PhaseRecord[];
  /** Byte counts and time per stage, summed over threads. */
  readonly totals: Counters;
  readonly usage: Usage;
  readonly digest: string | undefined;
}

/** The part of the report that the Complete step produces. */
export type Completion = Omit<Report, "bytesRead" | "bytesZeroed" | "resumes" | "phases" | "usage">;

export function reportOf(context: Context<AnyTarget>, completion: Completion, phases: readonly PhaseRecord[]): Report {
  const { target, meter } = context;
  const { virtualSize, bytesWritten, resumedBytes } = completion;
  // An archive is unpacked without jobs, so the meter does not see its writes.
  const usage = {
    ...meter.usage(),
    bytesWritten,
    bytesFilled: holdsDisk(target) ? target.zeros.filledBytes : 0,
    wrappers: completion.wrappers,
  };
  return {
    ...completion,
    ...sourceVersionOf(context.source, context.options.checksum),
    bytesRead: usage.bytesRead,
    bytesZeroed:
      context.source.openDelta !== undefined && holdsDisk(target)
        ? target.zeros.clearedBytes
        : Math.max(0, virtualSize - bytesWritten - resumedBytes),
    resumes: meter.resumes,
    phases,
    usage,
  };
}
