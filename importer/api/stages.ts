/** Splits the duration of a conversion into stages such as reading, decoding and writing. */
import type { Report } from "../processor/report.ts";
import type { Stages } from "./types.ts";

type Timed = Pick<Report, "totals" | "waitedForSourceMs" | "unwrapMs" | "flushMs">;

/** @param isLocal the source is a local file, so waiting for it counts as reading */
export function stagesOf({ totals, waitedForSourceMs, unwrapMs, flushMs }: Timed, isLocal: boolean): Stages {
  return {
    sourceWaitMs: roundToTenths(isLocal ? 0 : waitedForSourceMs),
    readMs: roundToTenths(totals.readMs + (isLocal ? waitedForSourceMs : 0)),
    unwrapMs: roundToTenths(unwrapMs),
    decodeMs: roundToTenths(totals.decodeMs),
    zeroSearchMs: roundToTenths(totals.zeroSearchMs),
    writeMs: roundToTenths(totals.writeMs),
    flushMs: roundToTenths(flushMs),
  };
}

function roundToTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
