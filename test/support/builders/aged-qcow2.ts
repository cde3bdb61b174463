/**
 * A qcow2 as a guest leaves it: QEMU appends each cluster when it is first written, and each L2 table just before its first cluster.
 */
import type { Dice } from "./mutated-images.ts";
import { buildQcow2 } from "./qcow2.ts";

export interface Ageing {
  readonly clusterBits: number;
  /** The percentage of clusters that are written out of order. */
  readonly scattered?: number;
  /** One cluster in so many is preceded by one that was freed. */
  readonly freedEvery?: number;
  /** Later clusters fill those that were freed. */
  readonly reuses?: boolean;
}

/** @param disk a whole number of clusters, all of which are allocated */
export function agedQcow2(
  disk: Buffer,
  { clusterBits, scattered = 0, freedEvery, reuses }: Ageing,
  roll: Dice,
): Buffer {
  const [size, perTable] = [2 ** clusterBits, 2 ** (clusterBits - 3)];
  const order = Array.from({ length: disk.length / size }, (_, index) => index);
  const moved = order.filter(() => roll(100) < scattered);
  for (const [index, at] of moved.entries()) {
    const other = moved[roll(index + 1)];
    [order[at], order[other]] = [order[other], order[at]];
  }
  const head = buildQcow2({ clusterBits, size: disk.length });
  const file = Buffer.concat([head], head.length + 3 * disk.length);
  const [tables, freed] = [new Map<number, number>(), [] as number[]];
  let end = head.length;
  const append = () => (end += size) - size;
  const point = (entryAt: number, offset: number) => file.writeBigUInt64BE((1n << 63n) | BigInt(offset), entryAt);
  for (const [index, cluster] of order.entries()) {
    const table = Math.floor(cluster / perTable);
    if (!tables.has(table)) point(size + 8 * table, tables.set(table, append()).get(table));
    if (freedEvery !== undefined && roll(freedEvery) === 0) freed.push(append());
    const offset = (reuses === true && index > order.length / 2 ? freed.shift() : undefined) ?? append();
    point(tables.get(table) + 8 * (cluster % perTable), offset);
    disk.copy(file, offset, cluster * size, (cluster + 1) * size);
  }
  return file.subarray(0, end);
}
