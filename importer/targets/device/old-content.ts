/**
 * Looks for data in a device's holes. It bypasses the page cache, which may still hold zeros for a thin chunk that has
 * been mapped since.
 */
import fs from "node:fs";
import { alignDown, alignUp, isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { runAhead } from "../../io/read-ahead.ts";
import { alignedBuffer } from "../../system/direct-io.ts";
import { PAGE } from "../../system/page-aligned.ts";
import { splitRanges, type Range } from "../range-set.ts";

/** Matches the size of Node.js's thread pool, which runs the reads. */
const READS_IN_FLIGHT = 4;
const READ_LENGTH = MIB;
const { O_DIRECT, O_RDONLY } = fs.constants;

export interface CheckedPiece {
  readonly length: number;
  /** The piece is not all zeros, or cannot be read. */
  readonly hasData: boolean;
}

/** Returns a generator function that reads ranges in pieces. */
export function dataFinder(fd: number, sectorSize: number): (ranges: readonly Range[]) => AsyncGenerator<CheckedPiece> {
  const buffers: Buffer[] = [];
  return async function* (ranges) {
    await using device = await fs.promises.open(`/proc/self/fd/${fd}`, O_RDONLY | O_DIRECT).catch(() => undefined);
    // Sync first. A thin pool that does not zero new chunks shows old bytes in a chunk only after a write has mapped
    // it, so pending writes must land before the check. Errors are ignored, because the target's own flush reports
    // them.
    await device?.datasync().catch(() => undefined);
    const check = async ([start, end]: Range): Promise<CheckedPiece> => {
      const buffer = buffers.pop() ?? alignedBuffer(READ_LENGTH + alignUp(sectorSize, PAGE), PAGE);
      const from = alignDown(start, sectorSize);
      const length = alignUp(end, sectorSize) - from;
      // Some devices refuse to read what was never written, so a failed read counts as data. The range is then
      // overwritten with zeros, which either makes it readable or fails with a real error.
      const result = await device?.read(buffer, 0, length, from).catch(() => undefined);
      buffers.push(buffer);
      const hasData = result?.bytesRead !== length || !isZero(buffer, start - from, end - from);
      return { length: end - start, hasData };
    };
    for await (const { result } of runAhead(splitRanges(ranges, READ_LENGTH), check, READS_IN_FLIGHT)) yield result;
  };
}
