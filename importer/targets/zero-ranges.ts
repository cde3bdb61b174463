/**
 * The ranges of a target that must read as zeros. They are collected and merged while data is written, and the target
 * clears them afterwards in few requests. A base image's ranges are cleared only after the last overlay, since an
 * overlay may still write data to them.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Interrupted } from "../errors.ts";
import type { Progress } from "../phases.ts";
import { RangeSet, type Range } from "./range-set.ts";

/** The most ranges that are collected, to bound memory. At this limit, the shorter half of them is cleared early. */
export const MAX_RANGES = 65_536;

/**
 * Some bytes of the ranges, and how they became zeros: `written` by this process, `filled` by a command that has the
 * kernel write them, or `cleared` in any other way. `undone` takes back bytes that were reported as cleared.
 */
export type ZeroStep = readonly [how: "written" | "filled" | "cleared" | "undone", bytes: number];

/** Long work split into short steps, so that it can be cancelled between them. */
export type ZeroSteps = Iterable<ZeroStep> | AsyncIterable<ZeroStep>;

/** How a target makes ranges read as zeros. */
export interface Zeroing {
  /** Whether unwritten ranges already read as zeros, so that nothing needs clearing. */
  startsZeroed(): boolean;
  /** Zeroes the ranges, which are in ascending order. */
  clear(ranges: readonly Range[]): ZeroSteps;
  /** Whether zeros may take as long as data, so that progress has to count them. Default: false. */
  isSlow?(): boolean;
  /** Learns that data is about to be written up to this offset. */
  onData?(end: number): void;
  /** Waits for writes in flight, which complete in any order. */
  drain(): Promise<unknown>;
  /**
   * Returns a generator function that zeroes a range ahead of its data and yields each zeroed piece, or undefined if
   * zeroing ahead is not cheap.
   */
  ahead?(): ((range: Range) => AsyncIterable<Range>) | undefined;
}

export class ZeroRanges {
  readonly #zeroing: Zeroing;
  /** Ranges that `finish` will clear. */
  readonly #deferred = new RangeSet();
  /** Ranges that the next `sync` will clear. */
  readonly #due = new RangeSet();
  /** Ranges that need no clearing: `ahead` zeroed them before the image's data was written, or they are kept. */
  readonly #zeroed = new RangeSet();
  #isOverlay = false;
  #isClosed = false;
  #running = Promise.resolve();
  /** The disk's least size, while its holes are still being reported; afterwards 0. */
  #expectedSize = 0;
  /** Bytes that were taken from the sets and are not cleared yet. */
  #clearingBytes = 0;
  /** Bytes that were cleared while the target was slow. */
  #slowBytes = 0;
  /** Bytes that were written as zeros for the current image. */
  writtenBytes = 0;
  /** Bytes that the kernel filled with zeros for the current image. */
  filledBytes = 0;
  /** Bytes that became zeros for the current image without a write of this process. */
  clearedBytes = 0;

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
   * Adds the work of zeroing a slow target to the progress of copying. Holes are cleared last, so they are estimated
   * from the start: every byte of the disk that has not been written still needs either data or zeros.
   * @param dataBytes the bytes of data that the target has received
   */
  addTo<Copying extends Pick<Progress, "done" | "total">>(copying: Copying, dataBytes = copying.done): Copying {
    const done = copying.done + this.#slowBytes;
    if (copying.total === undefined) return { ...copying, done };
    let left = copying.total - copying.done;
    if (this.#isSlow) {
      const unwritten = this.#expectedSize - this.#zeroed.bytes - this.#slowBytes - dataBytes;
      left = Math.max(left, unwritten, this.#deferred.bytes + this.#due.bytes + this.#clearingBytes);
    }
    const pendingZeros = this.#clearingBytes > 0 ? 0 : left - (copying.total - copying.done);
    return { ...copying, done, total: done + left, ...(pendingZeros > 0 && { pendingZeros }) };
  }

  /** Called before any data is written, with a size that the disk is certain to reach. Zeroes it ahead if that is cheap. */
  async expect(size: number, signal?: AbortSignal): Promise<void> {
    if (!this.#isOverlay) this.#expectedSize = size;
    await this.ahead([0, size], signal);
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

  /** Excludes a range that an earlier run has finished from all zeroing. */
  keep(range: Range): void {
    this.#zeroed.add(...range);
  }

  /** Cancels the deferred zeroing of a range. Called before data is written to it. */
  remove(offset: number, length: number): void {
    this.#zeroing.onData?.(offset + length);
    if (this.#deferred.size > 0) this.#deferred.remove(offset, offset + length);
  }

  /**
   * Called between batches of extents: clears ranges early if there are too many. `remove` must not be called while
   * this runs.
   */
  async settle(signal?: AbortSignal): Promise<void> {
    if (this.#due.size >= MAX_RANGES) await this.sync(signal);
    if (this.#deferred.size >= MAX_RANGES) await this.#clear(this.#deferred.takeShorterHalf(), signal);
  }

  /**
   * Clears the ranges in `#due`, which cannot wait for `finish`, and waits for all writes. Called before a checkpoint
   * is saved or an overlay is applied.
   */
  sync(signal?: AbortSignal): Promise<void> {
    return this.#clear(this.#due.take(), signal);
  }

  /** Called once all data is written. @throws TargetError, Interrupted */
  async finish(signal?: AbortSignal): Promise<void> {
    this.#expectedSize = 0;
    await this.sync(signal);
    await this.#clear(this.#deferred.take(), signal);
  }

  /**
   * Zeroes a whole range before its data is written, if that is cheap. The holes in it then need not be zeroed one by
   * one.
   */
  async ahead(range: Range, signal?: AbortSignal): Promise<void> {
    const zero = this.wantsAhead ? this.#zeroing.ahead?.() : undefined;
    if (zero === undefined) return;
    for (const gap of Array.from(this.#zeroed.gaps(...range)))
      await this.#run(zero(gap), (piece) => this.#zeroed.add(...piece), signal);
  }

  /** Called instead of the target's `begin` for an overlay. From now on, zeros may have to overwrite existing data. */
  beginOverlay(): void {
    this.#isOverlay = true;
    this.#expectedSize = this.writtenBytes = this.filledBytes = this.clearedBytes = 0;
  }

  /** Stops any zeroing at its next step. The target calls this before it closes its descriptor. */
  close(): void {
    this.#isClosed = true;
  }

  get #isSlow(): boolean {
    return !this.startsZeroed && this.#zeroing.isSlow?.() === true;
  }

  #clear(ranges: readonly Range[], signal: AbortSignal | undefined): Promise<void> {
    for (const [start, end] of ranges) this.#clearingBytes += end - start;
    return this.#run(this.#zeroing.clear(ranges), (step) => this.#count(step), signal);
  }

  #count([how, bytes]: ZeroStep): void {
    this.#clearingBytes += how === "undone" ? bytes : -bytes;
    if (how !== "undone" && this.#isSlow) this.#slowBytes += bytes;
    if (how === "written") this.writtenBytes += bytes;
    else this.clearedBytes += how === "undone" ? -bytes : bytes;
    if (how === "filled") this.filledBytes += bytes;
  }

  /**
   * Queues `steps` behind the zeroing of earlier calls. The `sync` before a checkpoint thus also waits for ranges that
   * an earlier call is still clearing.
   */
  #run<T>(
    steps: Iterable<T> | AsyncIterable<T>,
    onStep: (step: T) => void,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const yieldTurn = async (): Promise<void> => {
      await nextTurn();
      if (this.#isClosed || signal?.aborted === true) throw new Interrupted();
    };
    const work = async (): Promise<void> => {
      await yieldTurn();
      for await (const step of steps) {
        onStep(step);
        await yieldTurn();
      }
      // Wait until the zeros are written, or they could overwrite data that a stream or an overlay writes here later.
      await this.#zeroing.drain();
    };
    return (this.#running = this.#running.then(work));
  }
}
