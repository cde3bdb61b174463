/**
 * Records how far unfinished imports have written a device, so that the import that succeeds can zero what lies beyond
 * its disk. Otherwise a clone of the volume would carry parts of a refused image.
 *
 * The record is `decant-wrote BYTES` and a newline. Behind a mark it is in the first MiB's last page. An abort leaves
 * that MiB all zeros, so it puts the record just after it, over bytes that it has given up.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";

export const RECORD_LENGTH = 4096;
export const RECORD_BEHIND_MARK = MIB - RECORD_LENGTH;
export const RECORD_AFTER_ABORT = MIB;

export function leftoverRecord(end: number): Buffer {
  return Buffer.concat([Buffer.from(`decant-wrote ${end}\n`)], RECORD_LENGTH);
}

/** @param start the device's first bytes @returns 0 unless exactly a record is at that offset */
export function recordedEnd(start: Uint8Array, offset: number): number {
  const page = Buffer.from(start.subarray(offset, offset + RECORD_LENGTH));
  const end = Number(/^decant-wrote (\d{1,15})\n/.exec(page.toString("latin1", 0, 32))?.[1] ?? 0);
  return page.equals(leftoverRecord(end)) ? end : 0;
}

/** After a kill, the record may lack this share of what was written. In return a large disk needs only some hundred. */
const MAX_LAG = 1 / 64;

export class Leftover {
  /** How far earlier runs have written. */
  readonly earlierEnd: number;
  #end: number;
  #recorded = 0;

  constructor(earlierEnd: number) {
    this.earlierEnd = this.#end = earlierEnd;
  }

  /** How far this run or an earlier one has written; 0 if an abort leaves nothing of that. */
  get end(): number {
    return this.#end < RECORD_AFTER_ABORT + RECORD_LENGTH ? 0 : this.#end;
  }

  /** @returns whether the record is due */
  reach(end: number): boolean {
    this.#end = Math.max(this.#end, end);
    if (this.end < this.#recorded + Math.max(MIB, this.#recorded * MAX_LAG)) return false;
    this.#recorded = this.end;
    return true;
  }
}
