/**
 * Zeroes the disk's holes on a device, with a zeroing command or by writing zeros. A range cannot be skipped just
 * because it reads as zeros now: a mirror's other copy may differ, and a thin pool may later map a chunk of a deleted
 * volume there.
 *
 * The exception is storage that is known to keep unwritten ranges zero. There the ranges are only read, to check them:
 * they may hold data from an earlier attempt, or read as non-zero because of encryption.
 */
import { performance } from "node:perf_hooks";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { piecesOf } from "../range-set.ts";
import type { Range } from "../range-set.ts";
import { BOOT_AREA } from "../target.ts";
import { MAX_COMMAND_LENGTH } from "../zero-commands.ts";

/**
 * Shorter ranges are zeroed by writing: the kernel runs a device's zeroing commands one at a time, but writes in
 * parallel.
 */
const MIN_COMMAND_LENGTH = MIB;

/**
 * Ranges are zeroed in advance of their data only while the zeroing command is at least this fast. A slower device
 * emulates the command by writing, so ranges that later get data would be written twice.
 */
const MIN_BYTES_PER_MS = MIB / 2;
const SPEED_GRACE_MS = 2000;

export interface ZeroableDevice {
  /**
   * Zeroes a range with a kernel command.
   * @param mayAllocate if false, use only a command that may unmap the range
   * @returns false if the device has no suitable command
   */
  command(range: Range, mayAllocate: boolean): boolean;
  write(range: Range): Iterable<number>;
  /** Set only if the storage keeps unwritten ranges zero. Yields, for each piece read, whether it holds data. */
  readonly findData: ((ranges: readonly Range[]) => AsyncIterable<boolean>) | undefined;
}

export class DeviceZeroing {
  readonly #device: ZeroableDevice;
  #aheadBudgetMs = SPEED_GRACE_MS;
  /** How many bytes were zeroed in a way that allocates space on thin storage. */
  allocatedBytes = 0;

  constructor(device: ZeroableDevice) {
    this.#device = device;
  }

  get canZeroAhead(): boolean {
    return this.#aheadBudgetMs > 0;
  }

  /** Unmaps a range piece by piece, and stops if the command fails or is too slow. Yields each finished piece. */
  *ahead([from, to]: Range): Generator<Range> {
    for (const [start, end] of piecesOf([[Math.max(from, BOOT_AREA), to]], MAX_COMMAND_LENGTH)) {
      const started = performance.now();
      if (!this.canZeroAhead || !this.#device.command([start, end], false)) {
        this.#aheadBudgetMs = 0;
        return;
      }
      this.#aheadBudgetMs += (end - start) / MIN_BYTES_PER_MS - (performance.now() - started);
      yield [start, end];
    }
  }

  async *clear(ranges: readonly Range[]): AsyncGenerator<number> {
    const rest: Range[] = [];
    for (const [from, end] of piecesOf(ranges, MAX_COMMAND_LENGTH)) {
      // Write the part in the first MiB instead of using a command, since that MiB stays in memory until commit.
      const start = Math.min(end, Math.max(from, BOOT_AREA));
      for (const _ of this.#device.write([from, start])) yield 0;
      if (this.#command([start, end], false)) yield 0;
      else if (start < end) rest.push([start, end]);
    }
    if (rest.length === 0 || (yield* this.#staysZero(rest))) return;
    for (const [start, end] of rest) {
      this.allocatedBytes += end - start;
      yield* this.#command([start, end], true) ? [0] : this.#device.write([start, end]);
    }
  }

  /** Returns whether all the ranges can be left unwritten. If any of them holds data, none is trusted to stay zero. */
  async *#staysZero(ranges: readonly Range[]): AsyncGenerator<number, boolean> {
    let hasData = true;
    for await (hasData of this.#device.findData?.(ranges) ?? []) {
      if (hasData) break;
      yield 0;
    }
    // Lets the caller stop here, in case the import was cancelled during the last read.
    yield 0;
    return !hasData;
  }

  #command(range: Range, mayAllocate: boolean): boolean {
    return range[1] - range[0] >= MIN_COMMAND_LENGTH && this.#device.command(range, mayAllocate);
  }
}
