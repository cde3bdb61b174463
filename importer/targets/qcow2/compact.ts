/**
 * Closes the gaps in a new qcow2, such as clusters that an overlay has zeroed, by moving the file's last clusters into
 * them.
 */
import { CLUSTER_SIZE, TABLE_COVERAGE } from "../../../formats/qcow2/new-image.ts";
import type { ClusterMap } from "./cluster-map.ts";

/**
 * @param tables the host offsets of the disk's L2 tables, which are updated in place
 * @param start the lowest host offset allowed for tables and data; clusters before it are moved too
 * @throws TargetError
 */
export function compact(
  map: ClusterMap,
  tables: Float64Array,
  start: number,
  copyCluster: (from: number, to: number) => void,
): void {
  const used = new Uint8Array(Math.ceil(map.end / CLUSTER_SIZE / 8));
  const byteOf = (host: number): number => Math.floor(host / CLUSTER_SIZE / 8);
  const bitOf = (host: number): number => 1 << ((host / CLUSTER_SIZE) % 8);
  let end = start;
  const mark = (host: number): number => {
    used[byteOf(host)] = (used[byteOf(host)] ?? 0) | bitOf(host);
    end += CLUSTER_SIZE;
    return host;
  };
  for (const [index, table] of tables.entries()) {
    if (table === 0) continue;
    const before = end;
    map.remap(index * TABLE_COVERAGE, (index + 1) * TABLE_COVERAGE, mark);
    tables[index] = end === before ? 0 : mark(table);
  }
  // Write out the cached L2 tables now. Later, a cached part of a dropped table would overwrite the cluster that has
  // been moved into that table's place.
  map.evictAll();

  let gap = start - CLUSTER_SIZE;
  const move = (host: number): number => {
    if (host >= start && host < end) return host;
    do gap += CLUSTER_SIZE;
    while (((used[byteOf(gap)] ?? 0) & bitOf(gap)) !== 0);
    copyCluster(host, gap);
    return gap;
  };
  map.remap(0, tables.length * TABLE_COVERAGE, move);
  map.evictAll();
  for (const [index, table] of tables.entries()) if (table !== 0) tables[index] = move(table);
  map.end = end;
}
