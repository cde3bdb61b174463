/**
 * The mark in the first sector of a device whose import is not finished: `decant-partial DISK[ RUN][ changing]`, and
 * then zeros. first-mib.ts says when it is written.
 *
 * DISK is the random ID of the run that began the disk, and ties a checkpoint to the device. RUN is the ID of a run that
 * has resumed it. The device belongs to the run that is named last.
 */
import { hash, randomBytes } from "node:crypto";
import { isZero, SECTOR } from "../../../formats/helpers/bytes.ts";
import { RECORD_AFTER_ABORT, RECORD_BEHIND_MARK, recordedEnd } from "./leftover.ts";

export interface Mark {
  readonly disk: string;
  readonly run: string;
  /** The rest of the first MiB may hold anything. Otherwise it was left as zeros. */
  readonly isChanging: boolean;
}

/** During a commit, 0.8.0 and older put a hash of the first MiB from this offset on in the place of DISK. */
const HASHED_FROM = 4096;

export function newRunId(): string {
  return randomBytes(16).toString("hex");
}

export function markText({ disk, run, isChanging }: Mark): string {
  return `decant-partial ${disk}${run === disk ? "" : ` ${run}`}${isChanging ? " changing" : ""}`;
}

/** The mark that a device starts with. */
export function markOf(head: Uint8Array): Mark | undefined {
  const text = String.fromCharCode(...head.subarray(0, SECTOR));
  const [, disk, run, changing] = /^decant-partial ([0-9a-f]{32})(?: ([0-9a-f]{32}))?( changing)?/.exec(text) ?? [];
  return disk === undefined ? undefined : { disk, run: run ?? disk, isChanging: changing !== undefined };
}

/** Whether the first sector holds the run's mark and nothing else. fdisk, for example, keeps the sector's start. */
export function isMarkedBy(head: Uint8Array, run: string): boolean {
  const mark = markOf(head);
  return mark?.run === run && isZero(head.subarray(markText(mark).length, SECTOR));
}

/** Whether a device's first MiB is all zeros, apart from a mark that says so, and the record of leftover.ts. */
export function isBlank(head: Uint8Array): boolean {
  const mark = markOf(head);
  const end = recordedEnd(head, RECORD_BEHIND_MARK) > 0 ? RECORD_BEHIND_MARK : head.length;
  return mark?.isChanging !== true && isZero(head.subarray(mark === undefined ? 0 : markText(mark).length, end));
}

/** Whether a device's first MiB holds nothing, or only what an unfinished import left. */
export function isUnused(head: Uint8Array): boolean {
  const mark = markOf(head);
  if (mark?.isChanging === true) return isMarkedBy(head, mark.run);
  const isOldCommit = mark !== undefined && hash("sha256", head.subarray(HASHED_FROM)).startsWith(mark.disk);
  return isBlank(isOldCommit ? head.subarray(0, HASHED_FROM) : head);
}

/**
 * How far unfinished imports have written the device. Once it has had another use, its record says nothing any more.
 * @param start the first MiB, and the page after it
 */
export function leftoverEnd(start: Uint8Array): number {
  const head = start.subarray(0, RECORD_AFTER_ABORT);
  if (!isUnused(head)) return 0;
  return recordedEnd(start, RECORD_BEHIND_MARK) || recordedEnd(start, RECORD_AFTER_ABORT);
}
