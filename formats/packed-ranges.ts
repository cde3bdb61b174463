/**
 * A delta without a file format: a stream that holds some ranges of a disk one after the other. Its reader knows from
 * elsewhere which ranges they are. All other ranges are holes, as in an overlay.
 */
import { GIB } from "./helpers/bytes.ts";
import type { DiskImage, Extent } from "./disk-format.ts";

/** The most data in one announcement. The zero ranges in it are kept in memory until the next one. */
const MAX_ANNOUNCED_LENGTH = GIB;

/** Longer lists would outlive the young generation of the heap. */
const MAX_ANNOUNCED_RANGES = 256;

/** @param ranges ascending and disjoint */
export function packedRanges(
  virtualSize: number,
  ranges: Iterable<{ readonly start: number; readonly end: number }>,
): DiskImage {
  return {
    format: "raw",
    virtualSize,
    features: [],
    warnings: [],
    extents() {
      throw new Error("packed ranges can only be read as a stream");
    },
    *scan() {
      let [batch, batchStart, packed]: [Extent[], number, number] = [[], 0, 0];
      for (const { start, end } of ranges) {
        for (let offset = start; offset < end; offset += MAX_ANNOUNCED_LENGTH) {
          const length = Math.min(MAX_ANNOUNCED_LENGTH, end - offset);
          batch.push({ kind: "data", offset, length, stored: { encoding: "plain", offset: packed, length } });
          packed += length;
          if (batch.length < MAX_ANNOUNCED_RANGES && packed - batchStart < MAX_ANNOUNCED_LENGTH) continue;
          yield batch;
          [batch, batchStart] = [[], packed];
          // Wait for the batch's data, so that the extents which the driver holds are few.
          yield { offset: packed, length: 1, shortAtEnd: true, peek: true };
        }
      }
      if (batch.length > 0) yield batch;
      return { virtualSize };
    },
  };
}
