/**
 * Looks for data in a device's holes. It reads past the page cache, which may hold zeros of a chunk that was mapped since.
 */
import fs from "node:fs";
import { alignDown, alignUp, isZero, MIB } from "../../../formats/bytes.ts";
import { alignedBuffer } from "../../system/direct-io.ts";
import { PAGE } from "../../system/page-aligned.ts";
import { piecesOf } from "../range-set.ts";
import type { Range } from "../range-set.ts";

/** The size of Node.js's thread pool. */
const READS_IN_FLIGHT = 4;
const READ_LENGTH = MIB;
const { O_DIRECT, O_RDONLY } = fs.constants;

/** The result yields, for each piece that it reads, whether it is non-zero or unreadable. */
export function dataFinder(fd: number, sectorSize: number): (ranges: readonly Range[]) => AsyncGenerator<boolean> {
  const buffers: Buffer[] = [];
  return async function* (ranges) {
    await using device = await fs.promises.open(`/proc/self/fd/${fd}`, O_RDONLY | O_DIRECT).catch(() => undefined);
    // A pool that was declared wrongly shows old bytes beside the data that has reached it. The target's flush reports errors.
    await device?.datasync().catch(() => undefined);
    const hasData = async ([start, end]: Range): Promise<boolean> => {
      const buffer = buffers.pop() ?? alignedBuffer(READ_LENGTH + alignUp(sectorSize, PAGE), PAGE);
      const from = alignDown(start, sectorSize);
      const length = alignUp(end, sectorSize) - from;
      // Some devices refuse to read what was never written. A write either cures that, or reports the fault.
      const result = await device?.read(buffer, 0, length, from).catch(() => undefined);
      buffers.push(buffer);
      return result?.bytesRead !== length || !isZero(buffer, start - from, end - from);
    };
    const reads: Promise<boolean>[] = [];
    for (const piece of piecesOf(ranges, READ_LENGTH)) {
      if (reads.length === READS_IN_FLIGHT) yield (await reads.shift()) === true;
      reads.push(hasData(piece));
    }
    for (const read of reads) yield await read;
  };
}
