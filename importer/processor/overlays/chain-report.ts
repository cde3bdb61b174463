/**
 * Combines the reports of a base and its overlays. The format and wrappers come from the base, the sizes from the last
 * overlay, and the counts are summed.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import type { Counter } from "../../engine/threads/counters.ts";
import type { PhaseRecord } from "../../phases.ts";
import type { Report } from "../report.ts";
import { addUsage } from "../usage.ts";

/** @param name the overlay's name */
export function addOverlayReport(below: Report, overlay: Report, name: string): Report {
  const totals = { ...below.totals };
  for (const counter of Object.keys(totals) as Counter[]) totals[counter] += overlay.totals[counter];
  const bytesWritten = below.bytesWritten + overlay.bytesWritten;
  const applied: Warning = { code: "OVERLAY_APPLIED", message: `applied the overlay ${name}` };
  // Drop the DISK_GROWN notes of the images below this overlay: they quote those images' sizes, which it supersedes.
  const notes = below.notes.filter(({ code }) => code !== "DISK_GROWN");
  return {
    ...overlay,
    wrappers: below.wrappers,
    format: below.format,
    bytesRead: below.bytesRead + overlay.bytesRead,
    bytesWritten,
    bytesZeroed: Math.max(0, overlay.virtualSize - bytesWritten),
    spilledBytes: below.spilledBytes + overlay.spilledBytes,
    resumes: below.resumes + overlay.resumes,
    warnings: union(below.warnings, overlay.warnings),
    notes: union([...notes, applied], overlay.notes),
    phases: addPhases(below.phases, overlay.phases),
    totals,
    usage: addUsage(below.usage, overlay.usage),
  };
}

function union(first: readonly Warning[], second: readonly Warning[]): Warning[] {
  const isNew = ({ code, message }: Warning): boolean =>
    !first.some((known) => known.code === code && known.message === message);
  return [...first, ...second.filter(isNew)];
}

const PHASE_ORDER = ["Info", "Transfer", "Convert", "Resize", "Complete"] as const;

/** Merges the records into one per phase, with the earlier outcome and the total time. */
function addPhases(first: readonly PhaseRecord[], second: readonly PhaseRecord[]): PhaseRecord[] {
  return PHASE_ORDER.flatMap((phase) => {
    const [one, other] = [...first, ...second].filter((record) => record.phase === phase);
    return one === undefined ? [] : [{ ...one, seconds: one.seconds + (other?.seconds ?? 0) }];
  });
}
