/**
 * Closes the gaps between a new file's blocks, such as those that an overlay has zeroed, by moving the last blocks into them.
 * Tables that have borrowed a block move behind all others, where they are cut off once the format's own are written.
 */
import type { BlockMap } from "./block-map.ts";

/**
 * @param first where the blocks begin now
 * @param start where they must begin, a whole number of blocks later
 * @throws TargetError
 */
export function compact(
  map: BlockMap,
  size: number,
  [first, start]: readonly [number, number],
  copyBlock: (from: number, to: number) => void,
): void {
  const { stride, coverage, borrowsBlocks } = map;
  const tables = map.tables.subarray(0, Math.ceil(size / coverage));
  const isInline = map.table.inlineTables !== undefined;
  const used = new Uint8Array(Math.ceil(map.end / stride / 8));
  const byteOf = (host: number): number => Math.floor((host - first) / stride / 8);
  const bitOf = (host: number): number => 1 << (Math.floor((host - first) / stride) % 8);
  let end = start;
  const mark = (host: number): number => {
    used[byteOf(host)] = (used[byteOf(host)] ?? 0) | bitOf(host);
    end += stride;
    return host;
  };
  for (const [index, table] of tables.entries()) {
    if (table === 0) continue;
    const before = end;
    map.remap(index * coverage, (index + 1) * coverage, mark);
    if (end === before) tables[index] = 0;
    else if (isInline) mark(table);
  }
  const moveTables = (move: (host: number) => number): void => {
    map.writeTables();
    for (const [index, table] of tables.entries()) if (table !== 0) tables[index] = move(table);
  };
  const copied = (from: number, to: number): number => {
    copyBlock(from, to);
    return to;
  };
  map.end = Math.max(map.end, end);
  if (borrowsBlocks) moveTables((host) => copied(host, map.append()));

  let gap = start - map.table.blockSize;
  const move = (host: number): number => {
    if (host >= start && host < end) return host;
    do gap += stride;
    while (((used[byteOf(gap)] ?? 0) & bitOf(gap)) !== 0);
    return copied(host, gap);
  };
  map.remap(0, size, move);
  if (isInline) moveTables(move);
  map.writeTables();
  map.end = end;
}
