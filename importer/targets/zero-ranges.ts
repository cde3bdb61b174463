/**
 * The ranges of a target that must read as zeros. They are collected and merged while data is written, and the target clears
 * them afterwards in few requests. A base image's ranges wait for its last overlay, which may still fill them.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Interrupted } from "../errors.ts";
import { RangeSet } from "./range-set.ts";
import type { Range } from "./range-set.ts";

/** Bounds the memory. Beyond it, the shorter half of the ranges is cleared early. */
export const MAX_RANGES = 65_536;

/** Long work in short steps, between which it can be cancelled. Each yields the bytes that it has written. */
export type Steps = Iterable<number> | AsyncIterable<number>;

/** How a target makes ranges read as zeros. */
export interface Zeroing {
  /** Nothing needs clearing. */
  startsZeroed(): boolean;
  /** @param ranges ascending */
  clear(ranges: readonly Range[]): Steps;
  /** Waits for writes in flight, which complete in any order. */
  drain(): void;
  /** Present while zeroing ahead of the data is cheap. Yields each range that it has zeroed. */
  ahead?(): ((range: Range) => Generator<Range>) | undefined;
}

export class ZeroRanges {
  readonly #zeroing: Zeroing;
  /** Cleared by `finish`. */
  readonly #deferred = new RangeSet();
  /** Cleared by the next `sync`. */
  readonly #due = new RangeSet();
  /** Zeroed before the image's data. */
  readonly #zeroed = new RangeSet();
  #isOverlay = false;
  #isClosed = false;
  #running = Promise.resolve();
  /** Bytes that were written as zeros for the current image. */
  writtenBytes = 0;

  constructor(zeroing: Zeroing) {
    this.#zeroing = zeroing;
  }

  /** Whether unwritten ranges read as zeros. Final once the target's `begin` has returned. */
  get startsZeroed(): boolean {
    return !this.#isOverlay && this.#zeroing.startsZeroed();
  }

  /** Whether `ahead` may gain anything. */
  get wantsAhead(): boolean {
    return !this.startsZeroed && !this.#isOverlay && this.#zeroing.ahead?.() !== undefined;
  }

  /** The range must read as zeros, unless `remove` follows. @param isDue it must do so after the next `sync` */
  add(offset: number, length: number, isDue = false): void {
    if (this.startsZeroed) return;
    // An overlay's zeros cover data. Kept apart, they leave the base's holes unwritten on thin storage.
    const known = this.#isOverlay ? this.#deferred : this.#zeroed;
    const ranges = this.#isOverlay || isDue ? this.#due : this.#deferred;
    for (const gap of known.gaps(offset, offset + length)) ranges.add(...gap);
  }

  /** Called before data is written to the range. */
  remove(offset: number, length: number): void {
    if (this.#deferred.size > 0) this.#deferred.remove(offset, offset + length);
  }

  /** Called between batches, to bound the memory. No `remove` may run meanwhile. */
  async settle(signal?: AbortSignal): Promise<void> {
    if (this.#due.size >= MAX_RANGES) await this.sync(signal);
    if (this.#deferred.size >= MAX_RANGES)
      await this.#run(this.#zeroing.clear(this.#deferred.takeShorterHalf()), signal);
  }

  /** Called before a checkpoint or an overlay: clears what is due, and waits for all writes. */
  sync(signal?: AbortSignal): Promise<void> {
    return this.#run(this.#zeroing.clear(this.#due.take()), signal);
  }

  /** Called once all data is written. @throws TargetError, Interrupted */
  async finish(signal?: AbortSignal): Promise<void> {
    await this.sync(signal);
    await this.#run(this.#zeroing.clear(this.#deferred.take()), signal);
  }

  /** Optional: offers a range to which nothing was written yet, so that its holes need no requests of their own. */
  async ahead(range: Range, signal?: AbortSignal): Promise<void> {
    const zero = this.wantsAhead ? this.#zeroing.ahead?.() : undefined;
    const steps = zero?.(range).map((zeroed) => {
      this.#zeroed.add(...zeroed);
      return 0;
    });
    if (steps !== undefined) await this.#run(steps, signal);
  }

  /** Called instead of the target's `begin` for an overlay: from now on zeros replace data. */
  beginOverlay(): void {
    this.#isOverlay = true;
    this.writtenBytes = 0;
  }

  /** For the target, before it closes its descriptor. */
  close(): void {
    this.#isClosed = true;
  }

  /** One at a time, so that a checkpoint waits for ranges that an earlier call has taken. */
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
      // A stream or an overlay may yet bring data for these ranges, which must not overtake the zeros.
      this.#zeroing.drain();
    };
    return (this.#running = this.#running.then(work));
  }
}
