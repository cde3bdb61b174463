/**
 * A set of byte ranges, kept sorted and merged. Changes in ascending order are the cheapest.
 */
import { partitionPoint } from "../../formats/helpers/partition-point.ts";

export type Range = readonly [start: number, end: number];

export class RangeSet {
  /** The ranges' starts and ends, alternating and strictly ascending. */
  readonly #bounds: number[] = [];

  get size(): number {
    return this.#bounds.length / 2;
  }

  /** The total length of the ranges. */
  get bytes(): number {
    return this.#bounds.reduce((sum, bound, at) => (at % 2 === 0 ? sum - bound : sum + bound), 0);
  }

  add(start: number, end: number): void {
    this.#set(start, end, true);
  }

  remove(start: number, end: number): void {
    this.#set(start, end, false);
  }

  /** The parts of a range that are not in the set, ascending. */
  *gaps(start: number, end: number): Generator<Range> {
    const first = this.#countBelow(start + 1);
    for (let at = first + (first % 2); ; at += 2) {
      const from = Math.max(start, this.#bounds[at - 1] ?? (at === 0 ? start : end));
      if (from >= end) return;
      yield [from, Math.min(end, this.#bounds[at] ?? end)];
    }
  }

  /** Empties the set. @returns its ranges, ascending */
  take(): Range[] {
    const bounds = this.#bounds.splice(0);
    return Array.from({ length: bounds.length / 2 }, (_, at) => [bounds[2 * at] ?? 0, bounds[2 * at + 1] ?? 0]);
  }

  /** Removes the shorter half of the ranges. @returns the removed ranges, ascending */
  takeShorterHalf(): Range[] {
    const byOffset = (a: Range, b: Range): number => a[0] - b[0];
    const ranges = this.take().sort((a, b) => a[1] - a[0] - (b[1] - b[0]));
    for (const range of ranges.splice(ranges.length / 2).sort(byOffset)) this.add(...range);
    return ranges.sort(byOffset);
  }

  #set(start: number, end: number, isMember: boolean): void {
    if (start >= end) return;
    const [from, to] = [this.#countBelow(start), this.#countBelow(end + 1)];
    // `from` and `to` count the bounds up to each end of the range. An odd count means that the bytes just outside that
    // end are in the set. An end needs a bound only if the range's new state (`isMember`) differs from theirs.
    const isEdge = (count: number): boolean => (count % 2 === 1) !== isMember;
    this.#bounds.splice(from, to - from, ...(isEdge(from) ? [start] : []), ...(isEdge(to) ? [end] : []));
  }

  #countBelow(offset: number): number {
    return partitionPoint(this.#bounds.length, (index) => (this.#bounds[index] ?? 0) < offset);
  }
}

/** Cuts ranges into ranges of at most `length` bytes. */
export function* splitRanges(ranges: Iterable<Range>, length: number): Generator<Range> {
  for (const [start, end] of ranges)
    for (let at = start; at < end; at += length) yield [at, Math.min(end, at + length)];
}
