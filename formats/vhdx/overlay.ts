/**
 * The result of replaying the log, held in memory so that the file is never modified.
 *
 * It consists of 4 KiB sectors and ranges of zeros. Updates are added from newest to oldest, so an addition never
 * overrides an existing one: a sector that is already covered is dropped, and stored sectors take precedence over
 * zeros. MAX_LOG_LENGTH (every sector comes from the log) and MAX_ZERO_DESCRIPTORS bound its size.
 */
import { partitionPoint } from "../helpers/partition-point.ts";
import { alignDown } from "../helpers/bytes.ts";

/** The unit of the log's updates. */
export const LOG_SECTOR = 4096;

/** A segment of a host range: unchanged, replaced by bytes, or replaced by zeros. */
export interface Segment {
  readonly kind: "file" | "bytes" | "zero";
  readonly length: number;
  /** Set exactly when `kind` is `bytes`. The overlay owns it. */
  readonly bytes?: Uint8Array;
}

export class LogOverlay {
  readonly #sectors = new Map<number, Uint8Array>();
  readonly #sectorOffsets: number[] = []; // ascending once sealed
  readonly #zeroStarts: number[] = []; // ascending, disjoint, not touching
  readonly #zeroEnds: number[] = [];
  #fileSize = 0;

  /** The file's length after replay is at least this. */
  get fileSize(): number {
    return this.#fileSize;
  }

  growTo(fileSize: number): void {
    this.#fileSize = Math.max(this.#fileSize, fileSize);
  }

  /** Adds an update that is older than all previous ones. `bytes` is one sector and is not copied. */
  addOlderSector(offset: number, bytes: Uint8Array): void {
    this.growTo(offset + LOG_SECTOR);
    if (this.#sectors.has(offset) || this.#zerosCover(offset)) return;
    this.#sectors.set(offset, bytes);
    this.#sectorOffsets.push(offset);
  }

  /** Adds zeros that are older than all updates added before. */
  addOlderZeros(start: number, end: number): void {
    if (end <= start) return;
    this.growTo(end);
    const from = upperBound(this.#zeroEnds, start - 1); // the first range that ends at or after the start
    const to = upperBound(this.#zeroStarts, end); // the first that starts after the end
    const newStart = Math.min(start, from < to ? (this.#zeroStarts[from] ?? start) : start);
    const newEnd = Math.max(end, from < to ? (this.#zeroEnds[to - 1] ?? end) : end);
    this.#zeroStarts.splice(from, to - from, newStart);
    this.#zeroEnds.splice(from, to - from, newEnd);
  }

  /** Call once, after the last addition and before the first lookup. */
  seal(): void {
    this.#sectorOffsets.sort((a, b) => a - b);
  }

  /** The segment that starts at `offset`, cut at `end`. */
  segmentAt(offset: number, end: number): Segment {
    const sectorOffset = alignDown(offset, LOG_SECTOR);
    const sector = this.#sectors.get(sectorOffset);
    if (sector !== undefined) {
      const bytes = sector.subarray(offset - sectorOffset, Math.min(LOG_SECTOR, end - sectorOffset));
      return { kind: "bytes", length: bytes.length, bytes };
    }
    const nextSector = this.#sectorOffsets[upperBound(this.#sectorOffsets, offset)] ?? end;
    const limit = Math.min(end, nextSector);
    const i = upperBound(this.#zeroEnds, offset); // the first range that ends after the offset
    const zeroStart = this.#zeroStarts[i] ?? limit;
    const zeroEnd = this.#zeroEnds[i] ?? limit;
    if (zeroStart <= offset && zeroEnd > offset) return { kind: "zero", length: Math.min(limit, zeroEnd) - offset };
    return { kind: "file", length: Math.min(limit, zeroStart) - offset };
  }

  /** Applies the updates to bytes that were read at `offset`. */
  patch(bytes: Uint8Array, offset: number): void {
    for (let at = 0; at < bytes.length;) {
      const segment = this.segmentAt(offset + at, offset + bytes.length);
      if (segment.bytes !== undefined) bytes.set(segment.bytes, at);
      else if (segment.kind === "zero") bytes.fill(0, at, at + segment.length);
      at += segment.length;
    }
  }

  #zerosCover(offset: number): boolean {
    const i = upperBound(this.#zeroEnds, offset);
    const start = this.#zeroStarts[i];
    return start !== undefined && start <= offset;
  }
}

/** The index of the first element of an ascending list that is above `value`. */
function upperBound(ascending: readonly number[], value: number): number {
  return partitionPoint(ascending.length, (index) => (ascending[index] ?? 0) <= value);
}
