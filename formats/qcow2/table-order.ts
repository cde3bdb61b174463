/**
 * Sorts the L2 tables by host offset. Only one number for each stays in memory.
 */
import { HostBitmap } from "../parsing/alias-check.ts";
import { hex, viewOf } from "../helpers/bytes.ts";
import type { DiskTables, Extent, Need } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import type { Geometry } from "./geometry.ts";
import { L1_PIECE_ENTRIES, l1Piece, tableLength, tableOffset } from "./l1-table.ts";

/** Reads the L1 table. */
export function* readTables(geometry: Geometry): Generator<Need, DiskTables, Uint8Array | undefined> {
  const { clusterSize, l1Entries, tableCoverage, virtualSize } = geometry;
  const keys = yield* readKeys(geometry);
  const range = (first: number, end: number): { readonly offset: number; readonly length: number } => ({
    offset: first * tableCoverage,
    length: Math.min(virtualSize, end * tableCoverage) - first * tableCoverage,
  });
  return {
    count: keys.length,
    at(position) {
      const key = keys[position] ?? 0;
      const index = key % l1Entries;
      const offset = ((key - index) / l1Entries) * clusterSize;
      return { offset, length: tableLength(geometry, index), maps: range(index, index + 1) };
    },
    *holes(): Generator<Extent> {
      let first = 0;
      for (const index of Uint32Array.from(keys, (key) => key % l1Entries).sort()) {
        if (index > first) yield { kind: "hole", ...range(first, index) };
        first = index + 1;
      }
      if (first < l1Entries) yield { kind: "hole", ...range(first, l1Entries) };
    },
  };
}

/** @returns one key per L2 table, host cluster * l1Entries + index, because numbers sort without a comparator */
function* readKeys(geometry: Geometry): Generator<Need, Float64Array, Uint8Array | undefined> {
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

export function answered(bytes: Uint8Array | undefined): Uint8Array {
  if (bytes === undefined) throw new Error("a read request of the scan got no answer");
  return bytes;
}
