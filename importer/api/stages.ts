/**
 * Splits the time of a run into stages.
 */
import type { Report } from "../processor/report.ts";
import type { Stages } from "./types.ts";

type Timed = Pick<Report, "totals" | "waitedForSourceMs" | "unwrapMs" | "flushMs">;

/** @param isLocal the source is a local file, so waiting for it counts as reading */
export function stagesOf({ totals, waitedForSourceMs, unwrapMs, flushMs }: Timed, isLocal: boolean): Stages {
  return {
    sourceWaitMs: rounded(isLocal ? 0 : waitedForSourceMs),
    readMs: rounded(totals.readMs + (isLocal ? waitedForSourceMs : 0)),
    unwrapMs: rounded(unwrapMs),
    decodeMs: rounded(totals.decodeMs),
    zeroSearchMs: rounded(totals.zeroSearchMs),
    writeMs: rounded(totals.writeMs),
    flushMs: rounded(flushMs),
  };
}

/** Rounds to tenths of a millisecond. */
function rounded(ms: number): number {
  return Math.round(ms * 10) / 10;
}
