/**
 * Records what unfinished imports have written to a device, so that the import that succeeds can zero what lies beyond
 * its disk. Otherwise a clone of the volume would carry parts of a refused image.
 *
 * The record is a page with the line `decant-wrote BYTES[ REGION SUMS]`, which fits into one sector and so cannot tear.
 * Behind a mark it is the first MiB's last page. An abort leaves that MiB all zeros, so it puts the record just after it,
 * over bytes that it has given up.
 *
 * Only decant writes to a controller's volume, so BYTES is all that it needs. Any other device may have got other data
 * since. So SUMS has, in Base64, a little-endian CRC of what was written to each region of REGION bytes, and only a region
 * that still matches is zeroed.
 */
import { alignUp, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { crcShare } from "../../../formats/helpers/crc-polynomial.ts";
import type { ReadPiece } from "../../io/range-reader.ts";
import type { Range } from "../range-set.ts";

export const RECORD_LENGTH = 4096;
export const RECORD_BEHIND_MARK = MIB - RECORD_LENGTH;
export const RECORD_AFTER_ABORT = MIB;

/** Records overwrite what lies before. */
const SUMMED_FROM = RECORD_AFTER_ABORT + RECORD_LENGTH;
/** As many as fit into the line. */
const REGIONS = 81;
const RECORD = new RegExp(`^(decant-wrote (\\d{1,15})(?: ([1-9]\\d{6,14}) ([\\w+/]{${(REGIONS * 16) / 3}}))?\n)\0+$`);

/** After a kill, the record may lack this share of what was written. In return a large disk needs only some hundred. */
const MAX_LAG = 1 / 64;

export interface LeftoverRecord {
  readonly end: number;
  readonly region?: number;
  readonly sums?: Int32Array;
}

/** Plain data that can be sent to the writer, which alone changes it while it runs. */
export interface WrittenSums {
  readonly region: number;
  /** Of this run's writes. */
  readonly own: Int32Array;
  readonly earlier: Int32Array | undefined;
  /** One number: where the summed data ends. */
  readonly end: Float64Array;
}

/** @returns whether the sums may have changed */
export function addWritten({ region, own, end: summedEnd }: WrittenSums, bytes: Uint8Array, offset: number): boolean {
  const end = Math.min(offset + bytes.length, REGIONS * region);
  if (end <= SUMMED_FROM || isZero(bytes)) return false;
  for (let at = Math.max(offset, SUMMED_FROM), next; at < end; at = next) {
    const index = Math.floor(at / region);
    next = Math.min(end, (index + 1) * region);
    own[index] = (own[index] ?? 0) ^ crcShare(bytes.subarray(at - offset, next - offset), at);
  }
  summedEnd[0] = Math.max(summedEnd[0] ?? 0, end);
  return true;
}

/** After a record of so many bytes, at how many the next one is due. */
export function nextDue(recorded: number): number {
  return recorded + Math.max(MIB, recorded * MAX_LAG);
}

/** With sums it ends where they do, so that what is written after it cannot spoil the last region's. */
export function leftoverRecord(end: number, written?: WrittenSums): Buffer {
  const sums = written?.own.map((sum, index) => sum || (written.earlier?.[index] ?? 0));
  const proof = sums === undefined ? "" : ` ${written?.region} ${Buffer.from(sums.buffer).toString("base64")}`;
  return Buffer.concat([Buffer.from(`decant-wrote ${written?.end[0] ?? end}${proof}\n`)], RECORD_LENGTH);
}

/** @param start the device's first bytes @returns undefined unless exactly a record is at that offset */
export function recordAt(start: Uint8Array, offset: number): LeftoverRecord | undefined {
  const page = Buffer.from(start.subarray(offset, offset + RECORD_LENGTH));
  const [, , end, region, sums] = RECORD.exec(page.toString("latin1")) ?? [];
  if (end === undefined || page.length < RECORD_LENGTH) return undefined;
  const proof = sums && {
    region: Number(region),
    sums: new Int32Array(Uint8Array.from(Buffer.from(sums, "base64")).buffer),
  };
  return { end: Number(end), ...proof };
}

export class Leftover {
  /** How far earlier runs have written. */
  readonly earlierEnd: number;
  /** Undefined on a controller's volume. */
  readonly sums: WrittenSums | undefined;
  readonly #proven: Range[] = [];
  #end: number;
  #recorded = 0;

  /** @param start the device's first bytes */
  constructor(earlier: LeftoverRecord | undefined, start: Uint8Array, capacity: number, isOwnVolume: boolean) {
    if (earlier !== undefined && recordAt(start, RECORD_AFTER_ABORT) !== undefined)
      this.#proven.push([RECORD_AFTER_ABORT, SUMMED_FROM]);
    this.earlierEnd = this.#end = Math.min(capacity, earlier?.end ?? 0);
    // An enlarged device keeps its regions, so that the earlier sums hold.
    const region = earlier?.region ?? alignUp(Math.ceil(capacity / REGIONS), MIB);
    const own = new Int32Array(new SharedArrayBuffer(REGIONS * Int32Array.BYTES_PER_ELEMENT));
    const end = new Float64Array(new SharedArrayBuffer(8)).fill(Math.max(this.earlierEnd, SUMMED_FROM));
    this.sums = isOwnVolume ? undefined : { region, own, earlier: earlier?.sums, end };
  }

  /** How far this run or an earlier one has written; 0 if an abort leaves nothing of that. */
  get end(): number {
    return this.#end < SUMMED_FROM ? 0 : this.#end;
  }

  get record(): Buffer | undefined {
    return this.end === 0 ? undefined : leftoverRecord(this.end, this.sums);
  }

  /** @returns whether the record is due */
  reach(end: number): boolean {
    this.#end = Math.max(this.#end, end);
    if (this.end < nextDue(this.#recorded)) return false;
    this.#recorded = this.end;
    return true;
  }

  /**
   * Finds the regions that still hold what earlier runs have written. Call it before the first write, since the disk may
   * end within one.
   * @param leastEnd regions before it are not read
   */
  async prove(leastEnd: number, read: (range: Range) => AsyncIterable<ReadPiece>): Promise<void> {
    if (this.sums === undefined) return;
    const { region, earlier = [] } = this.sums;
    for (const [index, sum] of earlier.entries()) {
      const range: Range = [Math.max(SUMMED_FROM, index * region), Math.min(this.earlierEnd, (index + 1) * region)];
      if (sum === 0 || range[1] <= Math.max(leastEnd, range[0])) continue;
      let difference = sum;
      for await (const { bytes, offset } of read(range)) difference ^= crcShare(bytes, offset);
      if (difference === 0) this.#proven.push(range);
    }
  }

  /** The ranges beyond a disk's end that provably hold what earlier runs have written. */
  beyond(diskEnd: number): Range[] {
    const ranges: Range[] = this.sums === undefined ? [[0, this.earlierEnd]] : this.#proven;
    return ranges.filter(([, end]) => end > diskEnd).map(([start, end]) => [Math.max(start, diskEnd), end]);
  }
}
