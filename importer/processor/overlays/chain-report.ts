/**
 * Combines the reports of a base and its overlays. The version, format and wrappers come from the base, the sizes from the last
 * overlay, and the counts are summed.
 */
import { addCounters } from "../../engine/jobs/counters.ts";
import type { PhaseRecord } from "../../phases.ts";
import type { Report } from "../report.ts";
import { addUsage } from "../usage.ts";

export function addOverlayReport(below: Report, overlay: Report): Report {
  const totals = { ...below.totals };
  addCounters(totals, overlay.totals);
  const bytesWritten = below.bytesWritten + overlay.bytesWritten;
  return {
    ...overlay,
    sourceVersion: below.sourceVersion,
    wrappers: below.wrappers,
    format: below.format,
    bytesRead: below.bytesRead + overlay.bytesRead,
    bytesWritten,
    bytesZeroed: Math.max(0, overlay.virtualSize - bytesWritten),
    spilledBytes: below.spilledBytes + overlay.spilledBytes,
    resumes: below.resumes + overlay.resumes,
    phases: addPhases(below.phases, overlay.phases),
    totals,
    usage: addUsage(below.usage, overlay.usage),
  };
}

const PHASE_ORDER = ["Info", "Transfer", "Convert", "Resize", "Complete"] as const;

/** Merges the records into one per phase, with the earlier outcome and the total time. */
function addPhases(first: readonly PhaseRecord[], second: readonly PhaseRecord[]): PhaseRecord[] {
  return PHASE_ORDER.flatMap((phase) => {
    const [one, other] = [...first, ...second].filter((record) => record.phase === phase);
    return one === undefined ? [] : [{ ...one, seconds: one.seconds + (other?.seconds ?? 0) }];
  });
}
