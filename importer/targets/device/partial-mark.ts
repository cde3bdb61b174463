/**
 * The mark in the first sector of a device whose import is not finished: `decant-partial DISK[ RUN][ changing]`, and
 * then zeros. first-mib.ts says when it is written.
 *
 * DISK is the random ID of the run that began the disk, and ties a checkpoint to the device. RUN is the ID of a run that
 * has resumed it. The device belongs to the run that is named last.
 */
import { hash, randomBytes } from "node:crypto";
import { isZero, SECTOR } from "../../../formats/helpers/bytes.ts";
import { RECORD_AFTER_ABORT, RECORD_BEHIND_MARK, recordAt, type LeftoverRecord } from "./leftover.ts";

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
  const end = recordAt(head, RECORD_BEHIND_MARK) === undefined ? head.length : RECORD_BEHIND_MARK;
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
 * What unfinished imports have written to the device. Once it has had another use, its record says nothing any more.
 * @param start the first MiB, and the page after it
 */
export function leftoverOn(start: Uint8Array, isOwnVolume: boolean): LeftoverRecord | undefined {
  const head = start.subarray(0, RECORD_AFTER_ABORT);
  if (!isUnused(head)) return undefined;
  const record = recordAt(start, RECORD_BEHIND_MARK) ?? recordAt(start, RECORD_AFTER_ABORT);
  // A commit overwrites the record before it replaces the mark.
  return record ?? (isOwnVolume && markOf(head)?.isChanging === true ? { end: Infinity } : undefined);
}
