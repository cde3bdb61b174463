/**
 * Makes all that an image does not write read as zeros, on a target with old content.
 *
 * A device that has a command for it is zeroed before the data, in a few large requests. Otherwise the ranges wait until all data
 * is flushed. They are then read, and written only if any holds old bytes, so a new thin volume stays thin. That order matters: a
 * pool that does not zero new blocks exposes old bytes beside a first write, and would do the same to the guest in every hole.
 */
import { performance } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MIB } from "../../formats/bytes.ts";
import { Interrupted } from "../errors.ts";
import { splitZeros } from "../io/zero-search.ts";
import type { OldContent } from "../targets/old-content.ts";
import { piecesOf, RangeSet } from "../targets/range-set.ts";
import type { Range } from "../targets/range-set.ts";
import { BOOT_AREA } from "../targets/target.ts";
import type { Target } from "../targets/target.ts";
import { MIN_ZERO_RANGE } from "./jobs/executor.ts";

/** The most that one call zeroes, so that a slow device does not delay signals and progress. */
const MAX_ZERO_LENGTH = 64 * MIB;

/** The kernel runs a device's zeroing calls one at a time, while reads and writes overlap. So few short ranges get a call. */
const SHORT_RANGE = MIB;
const MAX_SHORT_CALLS = 128;

/** A slower device emulates the command by writing, so zeroing the data's ranges too would double the work. */
const MIN_BYTES_PER_MS = MIB / 2;
const SPEED_GRACE_MS = 2000;

/** Bounds the memory. Beyond it, the shorter half of the ranges is written as zeros. */
export const MAX_RANGES = 65_536;

/** Data that fills whole chunks exposes nothing of a pool, so the first few holes get a small write. */
const PROBES = 8;
const PROBE_LENGTH = 4096;

const zeros = Buffer.alloc(MIB);

export class ZeroRanges {
  readonly #target: Target;
  readonly #device: OldContent | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #pending: RangeSet;
  /** The part of those that jobs have found since the last checkpoint. */
  readonly #unsaved = new RangeSet();
  /** Of an overlay on a device: its zeros over the data of lower layers, which is not a sign of old content. */
  #covering: RangeSet | undefined;
  /** The disk reads as zeros up to here, but for what was written. */
  #zeroUntil: number;
  #keptRun: Range = [0, 0];
  #shortCalls = 0;
  #applying = Promise.resolve();
  #isClosed = false;
  /** Bytes that were written as zeros. */
  writtenZeros = 0;

  /** @param signal cancels the zeroing, which may take long */
  constructor(target: Target, signal?: AbortSignal) {
    this.#target = target;
    this.#device = target.oldContent;
    this.#signal = signal;
    this.#pending = this.#device?.pending ?? new RangeSet();
    this.#zeroUntil = target.startsZeroed ? Infinity : 0;
  }

  /** Called before the first data of a base image. @param size of the disk, if it is known */
  async begin(size: number | undefined): Promise<void> {
    const [target, device] = [this.#target, this.#device];
    if (device === undefined || device.writesAll || target.startsZeroed) return;
    const started = performance.now();
    const ahead = target.checkpoints?.isRestored === true ? 0 : (size ?? 0);
    for (const [start, end] of piecesOf([[0, ahead]], MAX_ZERO_LENGTH)) {
      const isSlow = performance.now() - started > SPEED_GRACE_MS + start / MIN_BYTES_PER_MS;
      if (isSlow || !target.zeroAt(start, end - start, false)) break;
      this.#zeroUntil = end;
      await this.#pause();
    }
    // The unaligned end is written, and data must not overtake that.
    target.drain?.();
    await device.sample([Math.max(this.#zeroUntil, BOOT_AREA), (size ?? target.capacity ?? 0) - BOOT_AREA]);
    await this.#pause();
  }

  /** Called instead of `begin`. */
  beginOverlay(): void {
    if (this.#device !== undefined) this.#covering = new RangeSet();
  }

  /** The range must read as zeros, unless `remove` follows. */
  add(offset: number, length: number): void {
    if (this.#covering === undefined) this.#pending.add(Math.max(offset, this.#zeroUntil), offset + length);
    else for (const gap of this.#pending.gaps(offset, offset + length)) this.#covering.add(...gap);
  }

  /** Called before data is written to the range. */
  remove(offset: number, length: number): void {
    if (this.#pending.size > 0) this.#pending.remove(offset, offset + length);
  }

  /** Adds zeros that a job has found in its data. */
  addFound(offset: number, length: number): void {
    this.add(offset, length);
    if (this.#target.checkpoints?.isInUse === true)
      this.#unsaved.add(Math.max(offset, this.#zeroUntil), offset + length);
  }

  /** Adds the zeros in the data of an earlier run, which may have left them unwritten. */
  addKept(bytes: Uint8Array, offset: number): void {
    if (this.#device === undefined) return;
    splitZeros(bytes, offset, (from, to, isZero) => {
      if (!isZero) return;
      const start = this.#keptRun[1] === offset + from ? this.#keptRun[0] : offset + from;
      this.#keptRun = [start, offset + to];
      if (offset + to - start >= MIN_ZERO_RANGE) this.#pending.add(start, offset + to);
    });
  }

  /** Called between batches. No `remove` may run meanwhile. */
  async settle(): Promise<void> {
    if ((this.#covering?.size ?? 0) >= MAX_RANGES) await this.#applyCovering();
    if (this.#pending.size < MAX_RANGES) return;
    await this.#inTurn(async () => {
      const ranges = this.#pending.take().sort((a, b) => a[1] - a[0] - (b[1] - b[0]));
      const longer = ranges.splice(ranges.length / 2);
      for (const range of longer.sort(byOffset)) this.#pending.add(...range);
      await this.#write(ranges.sort(byOffset));
      // A stream may yet bring data for them, which must not overtake the zeros.
      this.#target.drain?.();
    });
  }

  /**
   * Called before a checkpoint, whose jobs a resumed import reads back. On a device that seemed empty they are taken to be right
   * already; if they are not, that import starts from zero.
   */
  applyFound(): Promise<void> {
    return this.#inTurn(async () => {
      const ranges = this.#unsaved.take();
      if (this.#device?.seemedEmpty !== true) await this.#clear(ranges);
    });
  }

  /**
   * Called once all data is written. A device's ranges wait for its last overlay.
   * @throws TargetError, Interrupted
   */
  async apply(): Promise<void> {
    if (this.#covering !== undefined) await this.#applyCovering();
    if (this.#device !== undefined && this.#target.expectsOverlay === true) return;
    await this.#inTurn(async () => await this.#clear(this.#pending.take()));
  }

  /** Cancels the zeroing in progress. */
  close(): void {
    this.#isClosed = true;
  }

  #applyCovering(): Promise<void> {
    return this.#inTurn(async () => {
      // Zeros must neither overtake the data below them, nor be overtaken by the next overlay's.
      this.#target.drain?.();
      await this.#write(this.#covering?.take() ?? []);
      this.#target.drain?.();
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    return (this.#applying = this.#applying.then(() => (this.#isClosed ? Promise.reject(new Interrupted()) : work())));
  }

  /** A range that was only read stays pending, since a later write beside it may change it. */
  async #clear(ranges: readonly Range[]): Promise<void> {
    const device = this.#device;
    if (device === undefined || device.writesAll) return await this.#write(ranges);
    const rest: Range[] = [];
    for (const [start, end] of piecesOf(ranges, MAX_ZERO_LENGTH)) {
      // The first MiB is held in memory.
      const from = Math.min(end, Math.max(start, BOOT_AREA));
      if (from > start) this.#target.zeroAt(start, from - start);
      if (from < end && !(await this.#zeroByCall([from, end], false))) rest.push([from, end]);
    }
    if (rest.length === 0) return;
    for (const [start, end] of rest.slice(0, PROBES))
      this.#target.writeAt(zeros.subarray(0, Math.min(end - start, PROBE_LENGTH)), start);
    this.#target.flush();
    for await (const found of device.find(rest)) {
      await this.#pause();
      if (!found) continue;
      device.writesAll = true;
      return await this.#write(rest);
    }
    await this.#pause();
  }

  async #write(ranges: readonly Range[]): Promise<void> {
    for (const piece of piecesOf(ranges, MAX_ZERO_LENGTH))
      if (!(await this.#zeroByCall(piece, true))) await this.#writeZeros(piece);
  }

  async #zeroByCall([start, end]: Range, mayAllocate: boolean): Promise<boolean> {
    const isShort = this.#device !== undefined && end - start < SHORT_RANGE;
    if (isShort && (mayAllocate || ++this.#shortCalls > MAX_SHORT_CALLS)) return false;
    if (!this.#target.zeroAt(start, end - start, mayAllocate)) return false;
    this.#pending.remove(start, end);
    await this.#pause();
    return true;
  }

  async #writeZeros(range: Range): Promise<void> {
    for (const [start, end] of piecesOf([range], zeros.length)) {
      this.#target.writeAt(zeros.subarray(0, end - start), start);
      this.writtenZeros += end - start;
      await this.#pause();
    }
    this.#pending.remove(...range);
  }

  /** Lets signals through. */
  async #pause(): Promise<void> {
    await nextTurn();
    if (this.#isClosed || this.#signal?.aborted === true) throw new Interrupted();
  }
}

function byOffset(a: Range, b: Range): number {
  return a[0] - b[0];
}
