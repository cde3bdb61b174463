/**
 * The ranges of a target that must read as zeros. They are collected and merged while data is written, and the target
 * clears them afterwards in few requests. A base image's ranges are cleared only after the last overlay, since an
 * overlay may still write data to them.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Interrupted } from "../errors.ts";
import { RangeSet } from "./range-set.ts";
import type { Range } from "./range-set.ts";

/** The most ranges that are collected, to bound memory. At this limit, the shorter half of them is cleared early. */
export const MAX_RANGES = 65_536;

/** Long work split into short steps, so that it can be cancelled between them. Each step yields its bytes written. */
export type Steps = Iterable<number> | AsyncIterable<number>;

/** How a target makes ranges read as zeros. */
export interface Zeroing {
  /** Whether unwritten ranges already read as zeros, so that nothing needs clearing. */
  startsZeroed(): boolean;
  /** Zeroes the ranges, which are in ascending order. */
  clear(ranges: readonly Range[]): Steps;
  /** Waits for writes in flight, which complete in any order. */
  drain(): void;
  /**
   * Returns a generator function that zeroes a range ahead of its data and yields each zeroed piece, or undefined if
   * zeroing ahead is not cheap.
   */
  ahead?(): ((range: Range) => Generator<Range>) | undefined;
}

export class ZeroRanges {
  readonly #zeroing: Zeroing;
  /** Ranges that `finish` will clear. */
  readonly #deferred = new RangeSet();
  /** Ranges that the next `sync` will clear. */
  readonly #due = new RangeSet();
  /** Ranges that `ahead` zeroed before the image's data was written. */
  readonly #zeroed = new RangeSet();
  #isOverlay = false;
  #isClosed = false;
  #running = Promise.resolve();
  /** Bytes that were written as zeros for the current image. */
  writtenBytes = 0;

  constructor(zeroing: Zeroing) {
    this.#zeroing = zeroing;
  }

  /** Whether unwritten ranges read as zeros. The value may change until the target's `begin` has returned. */
  get startsZeroed(): boolean {
    return !this.#isOverlay && this.#zeroing.startsZeroed();
  }

  /** Whether zeroing ranges before their data is written, with `ahead`, can save any work. */
  get wantsAhead(): boolean {
    return !this.startsZeroed && !this.#isOverlay && this.#zeroing.ahead?.() !== undefined;
  }

  /**
   * Records that a range must read as zeros, unless a later `remove` covers it.
   * @param isDue clear the range at the next `sync`, instead of at `finish`
   */
  add(offset: number, length: number, isDue = false): void {
    if (this.startsZeroed) return;
    // Skip the parts in `known`: for a base image, those already zeroed; for an overlay, the holes of the base image,
    // which `finish` clears and may leave unwritten on thin storage. An overlay's other zeros may have to overwrite
    // data, so they go to `#due`.
    const known = this.#isOverlay ? this.#deferred : this.#zeroed;
    const ranges = this.#isOverlay || isDue ? this.#due : this.#deferred;
    for (const gap of known.gaps(offset, offset + length)) ranges.add(...gap);
  }

  /** Cancels the deferred zeroing of a range. Called before data is written to it. */
  remove(offset: number, length: number): void {
    if (this.#deferred.size > 0) this.#deferred.remove(offset, offset + length);
  }

  /**
   * Called between batches of extents: clears ranges early if there are too many. `remove` must not be called while
   * this runs.
   */
  async settle(signal?: AbortSignal): Promise<void> {
    if (this.#due.size >= MAX_RANGES) await this.sync(signal);
    if (this.#deferred.size >= MAX_RANGES)
      await this.#run(this.#zeroing.clear(this.#deferred.takeShorterHalf()), signal);
  }

  /**
   * Clears the ranges in `#due`, which cannot wait for `finish`, and waits for all writes. Called before a checkpoint
   * is saved or an overlay is applied.
   */
  sync(signal?: AbortSignal): Promise<void> {
    return this.#run(this.#zeroing.clear(this.#due.take()), signal);
  }

  /** Called once all data is written. @throws TargetError, Interrupted */
  async finish(signal?: AbortSignal): Promise<void> {
    await this.sync(signal);
    await this.#run(this.#zeroing.clear(this.#deferred.take()), signal);
  }

  /**
   * Zeroes a whole range before its data is written, if that is cheap. The holes in it then need not be zeroed one by
   * one.
   */
  async ahead(range: Range, signal?: AbortSignal): Promise<void> {
    const zero = this.wantsAhead ? this.#zeroing.ahead?.() : undefined;
    const steps = zero?.(range).map((zeroed) => {
      this.#zeroed.add(...zeroed);
      return 0;
    });
    if (steps !== undefined) await this.#run(steps, signal);
  }

  /** Called instead of the target's `begin` for an overlay. From now on, zeros may have to overwrite existing data. */
  beginOverlay(): void {
    this.#isOverlay = true;
    this.writtenBytes = 0;
  }

  /** Stops any zeroing at its next step. The target calls this before it closes its descriptor. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Queues `steps` behind the zeroing of earlier calls. The `sync` before a checkpoint thus also waits for ranges that
   * an earlier call is still clearing.
   */
  #run(steps: Steps, signal: AbortSignal | undefined): Promise<void> {
    const pause = async (): Promise<void> => {
      await nextTurn();
      if (this.#isClosed || signal?.aborted === true) throw new Interrupted();
    };
    const work = async (): Promise<void> => {
      await pause();
      for await (const written of steps) {
        this.writtenBytes += written;
        await pause();
      }
      // Wait until the zeros are written, or they could overwrite data that a stream or an overlay writes here later.
      this.#zeroing.drain();
    };
    return (this.#running = this.#running.then(work));
  }
}
