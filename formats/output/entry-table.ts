/**
 * Writes a table with an entry for each block of the disk. Several tables that follow each other in the file count as one.
 */
import { KIB } from "../helpers/bytes.ts";
import type { Structure, TableImage } from "./table.ts";

interface EntryTable {
  readonly hostOffset: number;
  readonly length: number;
  /** Marks all blocks as missing in a part of zeros at `start` of the table. Absent if zeros mean that, which take no space. */
  fillEmpty?(part: Buffer, start: number): void;
  /** Where a block's entry is in the table. It must ascend, and be a multiple of the entry's size, a power of two. */
  positionOf(index: number): number;
  /** Writes the entry of a block whose data is at `hostOffset`, into a part of the table. */
  write(part: Buffer, position: number, hostOffset: number): void;
}

const PART_LENGTH = 64 * KIB;

/** Yields the table in parts, so that its size does not matter. */
export function* entryTable(image: TableImage, table: EntryTable): Generator<Structure> {
  const { hostOffset, length } = table;
  const part = Buffer.alloc(PART_LENGTH);
  const blocks = image.blocks()[Symbol.iterator]();
  let next = blocks.next();
  for (let start = 0; start < length; start += PART_LENGTH) {
    const end = Math.min(length, start + PART_LENGTH);
    let isNeeded = table.fillEmpty !== undefined;
    table.fillEmpty?.(part, start);
    for (; next.done !== true && table.positionOf(next.value.index) < end; next = blocks.next()) {
      table.write(part, table.positionOf(next.value.index) - start, next.value.hostOffset);
      isNeeded = true;
    }
    if (!isNeeded) continue;
    yield [hostOffset + start, part.subarray(0, end - start)];
    part.fill(0);
  }
  if (next.done !== true) throw new Error(`the table has no room for block ${next.value.index}`);
}
