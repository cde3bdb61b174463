/** The warnings and notes that follow from a finished run as a whole. */
import { blankDiskNotes, cdromNotes, listedMachines } from "../../formats/archives/ovf-machine.ts";
import type { DiskImage, Warning } from "../../formats/disk-format.ts";
import { showsItsEnd } from "../../formats/identify/whole-disk.ts";
import { advise } from "../../formats/remedy.ts";
import { acceptedCodes, isNote } from "../../formats/warning-codes.ts";
import { SourceError } from "../errors.ts";
import { howToAccept, OPTION } from "../options.ts";
import type { Counters } from "../engine/jobs/counters.ts";
import { unrecognisedNotes } from "../unwrap/detect-image.ts";
import type { RunOptions } from "./run-options.ts";
import type { Context, ImageInput } from "./state.ts";
import { isEndUnconfirmed, mayEndEarly } from "../sources/source-facts.ts";
import type { Source } from "../sources/source.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";

export function reflinkWarnings({ reflink }: RunOptions, { bytesWritten, bytesShared }: Counters): Warning[] {
  if (reflink !== true || bytesShared > 0 || bytesWritten === 0) return [];
  const advice = advise`: ${OPTION.reflink} needs an uncompressed image with aligned data, on the same XFS or Btrfs filesystem as the target, and nocow on both files or neither`;
  return [{ code: "TARGET_NOTE", message: "no blocks were shared", advice }];
}

/**
 * Warns if a download may be truncated. Only a raw disk without wrappers needs this; other formats detect a missing
 * end.
 */
export function uncertainEndWarnings(
  source: Source,
  { wrappers, head, start = head }: Unwrapped,
  { format }: DiskImage,
  size: number,
): Warning[] {
  if (!isEndUnconfirmed(source) || format !== "raw" || wrappers.length > 0) return [];
  const message = `${source.name} has no length, and its connection closed without confirming the end, so the disk may be truncated`;
  const advice = advise`; ${OPTION.checksum} would detect that`;
  return [
    { code: "SOURCE_END_UNCONFIRMED", message, advice, ...(showsItsEnd(start, size) && { severity: "disk-warning" }) },
  ];
}

/** A raw download without a length may just have broken off, so another attempt can help. @throws SourceError */
export function refuseCutDownload({ source, options }: Context, { format, wrappers, warnings }: Unwrapped): void {
  const code = "RAW_SHORTER_THAN_LAYOUT";
  const cut = warnings.all.find(
    (one) => one.code === code && (isEndUnconfirmed(source) ? !isNote(one) : one.severity === undefined),
  );
  const isBare = format.name === "raw" && wrappers.length === 0;
  const mayRetry = mayEndEarly(source) && isBare && options.checksum === undefined;
  if (cut === undefined || !mayRetry || acceptedCodes(options.accept).includes(code)) return;
  throw new SourceError("SOURCE_TRUNCATED", `the download has no length, and ${cut.message}`, {
    remedy: ["Try again. ", howToAccept(code)],
  });
}

export function sourceNotes({ transport }: Source, resumedBytes: number): Warning[] {
  const resumed: Warning = { code: "RESUMED", message: `kept ${resumedBytes} bytes of the disk from an earlier run` };
  const notes: Warning[] = transport === undefined ? [] : [{ code: "TRANSPORT", message: `transport: ${transport}` }];
  return resumedBytes === 0 ? notes : [...notes, resumed];
}

/** Returns the notes for the report, such as that the disk was grown or that parts of the source were left out. */
export function notesOf(
  { unwrapped, image, descriptor }: ImageInput,
  virtualSize: number,
  finalSize: number,
  { options: { configuration, member }, role }: Context,
  isEmpty: boolean,
): readonly Warning[] {
  const machines = listedMachines(descriptor(), configuration);
  const notes = [
    ...capacityNotes(unwrapped.capacities, virtualSize),
    ...blankDiskNotes(machines),
    ...cdromNotes(machines, member, isEmpty && role.followedBy !== "overlay"),
  ];
  // A later overlay supersedes these sizes.
  if (finalSize > virtualSize && role.followedBy !== "overlay") {
    notes.push({
      code: "DISK_GROWN",
      message: `the disk was grown from ${virtualSize} to ${finalSize} bytes; its partitions are unchanged`,
    });
  }
  return [...notes, ...unrecognisedNotes(unwrapped, image)];
}

export function capacityNotes(capacities: readonly number[], virtualSize: number): Warning[] {
  return capacities
    .filter((size) => size !== virtualSize)
    .map((capacity) => ({
      code: "OVF_CAPACITY_DIFFERS",
      message: `the OVF descriptor says ${capacity} bytes; the image's own ${virtualSize} was used`,
    }));
}
