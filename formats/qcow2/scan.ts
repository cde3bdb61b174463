/**
 * The single pass: reads the L2 tables in host order and announces the extents of each one immediately.
 *
 * QEMU always allocates an L2 table before the clusters that it maps, so almost no cluster arrives before its virtual
 * offset is known. Only the tables' offsets stay in memory, at eight bytes each.
 */
import { HostBitmap } from "../alias-check.ts";
import { hex, viewOf } from "../bytes.ts";
import type { Extent, Need } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { ExtentList } from "../extent-list.ts";
import { entriesOfTable } from "./geometry.ts";
import type { Geometry } from "./geometry.ts";
import { L1_PIECE_ENTRIES, l1Piece, tableLength, tableOffset } from "./l1-table.ts";
import { addEntries } from "./l2-table.ts";
import type { RefcountWalk } from "./refcount-table.ts";

type Scanning<T> = Generator<Need | readonly Extent[], T, Uint8Array | undefined>;

/**
 * Walks the image once.
 * @param refcounts skips the refcount structures, so that a streaming driver need not keep them
 */
export function* scanInHostOrder(
  geometry: Geometry,
  refcounts: RefcountWalk,
): Scanning<{ readonly virtualSize: number }> {
  const { clusterSize, l1Entries, virtualSize } = geometry;
  if (l1Entries > 0) yield* refcounts.passUpTo(geometry.l1Offset);
  const order = yield* readTableOrder(geometry);
  refcounts.position = Math.max(refcounts.position, geometry.l1Offset + l1Entries * 8);
  for (const key of order) {
    const index = key % l1Entries;
    const offset = ((key - index) / l1Entries) * clusterSize;
    yield* refcounts.passUpTo(offset);
    const need = { offset, length: tableLength(geometry, index) };
    const table = viewOf(new Uint8Array(answered(yield need))); // a copy: it is used after the next yield
    refcounts.position = Math.max(refcounts.position, offset + clusterSize);
    const end = entriesOfTable(geometry, index);
    let first = 0;
    while (first < end) {
      const list = new ExtentList({ start: 0, end: virtualSize, holes: false });
      first = addEntries(table, { first, end, start: index * geometry.tableCoverage }, geometry, list);
      if (!list.isEmpty) yield list.finish();
    }
  }
  return { virtualSize };
}

/**
 * Reads the L1 table and sorts its L2 tables by host offset.
 * @returns one key per L2 table, host cluster * l1Entries + index, because numbers sort without a comparator
 */
function* readTableOrder(geometry: Geometry): Scanning<Float64Array> {
  const { clusterSize, l1Entries } = geometry;
  let keys = new Float64Array(1024);
  let count = 0;
  const bitmap = new HostBitmap();
  for (let first = 0; first < l1Entries; first += L1_PIECE_ENTRIES) {
    const piece = viewOf(answered(yield l1Piece(geometry, first)));
    const end = first + piece.byteLength / 8;
    for (let index = first; index < end; index++) {
      const offset = tableOffset(piece, first, index, geometry);
      if (offset === 0) continue;
      bitmap.claim(offset, clusterSize);
      const key = (offset / clusterSize) * l1Entries + index;
      if (key > Number.MAX_SAFE_INTEGER) {
        throw new FormatError(
          "FORMAT_OUT_OF_BOUNDS",
          `the offset of L2 table ${index}, ${hex(offset)}, exceeds the limit for streaming`,
        );
      }
      if (count === keys.length) {
        const longer = new Float64Array(Math.min(count * 2, l1Entries));
        longer.set(keys);
        keys = longer;
      }
      keys[count++] = key;
    }
  }
  return keys.subarray(0, count).sort();
}

function answered(bytes: Uint8Array | undefined): Uint8Array {
  if (bytes === undefined) throw new Error("a read request of the scan got no answer");
  return bytes;
}
