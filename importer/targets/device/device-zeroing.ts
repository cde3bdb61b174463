/**
 * Zeroes a device's holes: each by command or by writing it. Reading zeros proves nothing, since a mirror's other leg may differ,
 * and a thin pool may later map a chunk of a deleted volume there.
 *
 * The exception is storage that is known to keep unwritten ranges zero. Its holes are still read, because an earlier attempt or
 * encryption may show data in them.
 */
import { performance } from "node:perf_hooks";
import { MIB } from "../../../formats/bytes.ts";
import { piecesOf } from "../range-set.ts";
import type { Range } from "../range-set.ts";
import { BOOT_AREA } from "../target.ts";
import { MAX_COMMAND_LENGTH } from "../zero-commands.ts";

/** The kernel runs a device's zeroing commands one at a time, while writes overlap. So shorter ranges are written. */
const MIN_COMMAND_LENGTH = MIB;

/** A slower device emulates the command by writing, so zeroing the data's ranges too would double the work. */
const MIN_BYTES_PER_MS = MIB / 2;
const SPEED_GRACE_MS = 2000;

export interface ZeroableDevice {
  /** @param mayAllocate false: only by a command that may unmap the range @returns false if there is no such command */
  command(range: Range, mayAllocate: boolean): boolean;
  write(range: Range): Iterable<number>;
  /** Only if unwritten ranges stay zero. Yields, for each piece that it reads, whether it holds data. */
  readonly findData: ((ranges: readonly Range[]) => AsyncIterable<boolean>) | undefined;
}

export class DeviceZeroing {
  readonly #device: ZeroableDevice;
  #aheadBudgetMs = SPEED_GRACE_MS;
  /** Bytes of zeros that take up space on thin storage. */
  allocatedBytes = 0;

  constructor(device: ZeroableDevice) {
    this.#device = device;
  }

  get canZeroAhead(): boolean {
    return this.#aheadBudgetMs > 0;
  }

  /** Unmaps a range for as long as that works and is fast. Yields the pieces that are done. */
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
      // The first MiB is held in memory, and written whole at the commit.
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

  /** Data in any range casts doubt on all of them. */
  async *#staysZero(ranges: readonly Range[]): AsyncGenerator<number, boolean> {
    let hasData = true;
    for await (hasData of this.#device.findData?.(ranges) ?? []) {
      if (hasData) break;
      yield 0;
    }
    // The import may have been cancelled during the last read.
    yield 0;
    return !hasData;
  }

  #command(range: Range, mayAllocate: boolean): boolean {
    return range[1] - range[0] >= MIN_COMMAND_LENGTH && this.#device.command(range, mayAllocate);
  }
}
