/**
 * The extents of an image as the rows that `qemu-img map` prints.
 */
import fs from "node:fs";
import type { DiskImage, Extent } from "../../formats/disk-format.ts";
import { dataRanges } from "../io/data-ranges.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import { partAt } from "../io/joined-files.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { ImageFile } from "../processor/state.ts";
import type { MapRow } from "./types.ts";

/** qemu-img reports holes as present in these formats, which have no backing files. */
const ALWAYS_PRESENT: readonly string[] = ["vdi", "vpc"];

/** The unit of st_blocks, in bytes. */
const STAT_BLOCK = 512;

/** Offset of the big-endian cluster_bits field in a qcow2 header. */
const QCOW2_CLUSTER_BITS = 20;

/** Yields rows in guest order and merges adjacent rows of one kind. It never holds the whole map. */
export async function* mapRows({ image, file }: ImageFile): AsyncGenerator<MapRow> {
  const ranges = dataRanges(file);
  const hostHoles = await showsHostHoles(image, file);
  let last: MapRow | undefined;
  for await (const extents of extentsAhead(image, file, undefined, "map")) {
    for (const extent of extents) {
      const parts = hostHoles ? ranges.split(extent) : [extent];
      for (const part of parts) {
        const row = inOwnFile(toRow(part, extent, image), file);
        if (last !== undefined && continues(last, row)) {
          last = { ...last, length: last.length + row.length };
          continue;
        }
        if (last !== undefined) yield last;
        last = row;
      }
    }
  }
  if (last !== undefined) yield last;
}

/** Whether qemu-img reports holes of the host file inside this image's uncompressed data. */
async function showsHostHoles(image: DiskImage, file: RandomAccess): Promise<boolean> {
  if (image.format === "raw") return true;
  if (image.format === "qcow2") return await isMostlyUnwritten(file);
  return (
    (image.format === "vpc" || image.format === "vdi") && image.features.some((f) => f === "fixed" || f === "static")
  );
}

/**
 * Detects a qcow2 with preallocated metadata: the space that the filesystem has allocated to the file falls short of
 * the file's length by at least a tenth and by at least two clusters. qemu-img compares with the clusters in use
 * instead of the length, so the two may disagree if the image has freed clusters.
 */
async function isMostlyUnwritten(file: RandomAccess): Promise<boolean> {
  if (file.spec.segments !== undefined) return true;
  if (file.spec.fd === undefined) return false;
  const allocated = fs.fstatSync(file.spec.fd).blocks * STAT_BLOCK;
  const clusterBits = Buffer.alloc(4);
  await file.readAt(clusterBits, QCOW2_CLUSTER_BITS);
  return file.size >= Math.max((allocated * 10) / 9, allocated + 2 * 2 ** clusterBits.readUInt32BE());
}

function toRow(part: Extent, whole: Extent, image: DiskImage): MapRow {
  const base = { start: part.offset, length: part.length, depth: whole.depth ?? 0 };
  if (part.kind === "data") {
    const plain = part.stored.encoding === "plain";
    return { ...base, present: true, zero: false, data: true, ...(plain ? { offset: part.stored.offset } : {}) };
  }
  const offset = part.hostOffset === undefined ? {} : { offset: part.hostOffset };
  // qemu-img reports an allocated cluster as data even where the image file is sparse. Raw disks are the exception.
  const data = whole.kind === "data" && image.format !== "raw";
  const present = part.kind === "zero" || ALWAYS_PRESENT.includes(image.format);
  return { ...base, present, zero: true, data, ...offset };
}

function inOwnFile(row: MapRow, { spec: { parts, segments } }: RandomAccess): MapRow {
  return parts === undefined || segments !== undefined || row.offset === undefined
    ? row
    : { ...row, offset: row.offset - (partAt(parts, row.offset)?.start ?? 0) };
}

function continues(a: MapRow, b: MapRow): boolean {
  if (a.depth !== b.depth || a.present !== b.present || a.zero !== b.zero || a.data !== b.data) return false;
  return a.offset === undefined ? b.offset === undefined : b.offset === a.offset + a.length;
}
