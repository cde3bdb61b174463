/**
 * Adds up a local image's data, for the progress of a disk whose map is too large to hold. The file's size is no
 * substitute, since it includes snapshots, discarded clusters and what an overlay hides.
 */
import type { DiskImage } from "../../formats/disk-format.ts";
import { aliasCheck } from "../../formats/parsing/alias-check.ts";
import type { DataRanges } from "./data-ranges.ts";
import { extentsOf } from "./extents-ahead.ts";
import type { RandomAccess } from "./random-access.ts";

/** One extent of a raw disk may have millions of parts. */
const PARTS_PER_TURN = 4096;

/** @param yieldTurn yields to the event loop @throws FormatError, SourceError */
export async function dataBytesFrom(
  offset: number,
  { image, file, holes }: { readonly image: DiskImage; readonly file: RandomAccess; readonly holes: DataRanges },
  yieldTurn: () => Promise<void>,
): Promise<number> {
  const checkAliases = aliasCheck(image);
  let [bytes, parts] = [0, 0];
  for await (const extents of extentsOf(image, { offset, length: (image.virtualSize ?? 0) - offset }, file)) {
    for (const extent of extents) {
      checkAliases(extent);
      for (const part of holes.split(extent)) {
        if (part.kind === "data") bytes += part.length;
        if (++parts % PARTS_PER_TURN === 0) await yieldTurn();
      }
    }
    await yieldTurn();
  }
  return bytes;
}
