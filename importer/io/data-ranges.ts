/**
 * Finds holes in the image file itself (a sparse raw file or tar member, a preallocated qcow2), which need not be read.
 *
 * SEEK_DATA and SEEK_HOLE are called lazily, so a file without holes costs two calls. If they are unavailable,
 * everything counts as data.
 */
import fs from "node:fs";
import { PackedExtents } from "../../formats/archives/packed-extents.ts";
import { alignDown, alignUp } from "../../formats/helpers/bytes.ts";
import { partitionPoint } from "../../formats/helpers/partition-point.ts";
import type { Extent } from "../../formats/disk-format.ts";
import { loadKernel } from "../system/kernel.ts";
import { partAt, partsOf } from "./joined-files.ts";
import type { RandomAccess } from "./random-access.ts";

export interface DataRanges {
  /**
   * Splits a data extent where the image file has holes. The parts in holes become zero extents that keep their host
   * offset.
   */
  split(extent: Extent): Iterable<Extent>;
}

interface Range {
  readonly start: number;
  readonly end: number;
}

/**
 * Finds the first data range that ends after a host offset. Everything past the end of the file counts as data, so that
 * reading it reports the truncation.
 */
type FindData = (offset: number) => Range;

/** So many ranges take about 4 MB. */
const MAX_REMEMBERED = 65_536;

/** @param minHoleLength the alignment of holes; the unaligned edges of a hole count as data */
export function dataRanges(file: RandomAccess, minHoleLength = 1): DataRanges {
  const { segments } = file.spec;
  const find = segments === undefined ? findInFile(file) : findInSegments(new PackedExtents(segments), file.size);
  let data: Range = { start: 0, end: 0 };
  // A generator, because a raw disk is one extent that may have millions of holes.
  function* parts(start: number, hostStart: number, hostEnd: number): Generator<Extent> {
    for (let at = hostStart, length = 0; at < hostEnd; at += length) {
      if (at < data.start || at >= data.end) data = widened(find(at), minHoleLength);
      const offset = start + at - hostStart;
      const isHole = at < data.start;
      length = Math.min(hostEnd, isHole ? data.start : data.end) - at;
      yield isHole
        ? { kind: "zero", offset, length, hostOffset: at }
        : { kind: "data", offset, length, stored: { encoding: "plain", offset: at, length } };
    }
  }
  return {
    split(extent) {
      if (extent.kind !== "data" || extent.stored.encoding !== "plain") return [extent];
      const hostStart = extent.stored.offset;
      const hostEnd = hostStart + extent.length;
      return data.start <= hostStart && hostEnd <= data.end ? [extent] : parts(extent.offset, hostStart, hostEnd);
    },
  };
}

function widened({ start, end }: Range, minHoleLength: number): Range {
  return { start: alignDown(start, minHoleLength), end: end === Infinity ? end : alignUp(end, minHoleLength) };
}

/** Lists the ranges once, from the file's start, because a fragmented image's extents jump back and forth among them. */
function remembering(find: FindData): FindData {
  const ranges: Range[] = [];
  let listed = 0;
  return (offset) => {
    while (listed <= offset && ranges.length < MAX_REMEMBERED) {
      const range = find(listed);
      ranges.push(range);
      listed = range.end;
    }
    return ranges[partitionPoint(ranges.length, (index) => (ranges[index] as Range).end <= offset)] ?? find(offset);
  };
}

function findInFile(file: RandomAccess): FindData {
  const kernel = loadKernel();
  const parts = file.spec.remote === undefined ? partsOf(file.spec) : [];
  const find: FindData = (offset) => {
    const part = partAt(parts, offset);
    if (kernel === undefined || part === undefined)
      return { start: part === undefined && parts.length > 0 ? offset : 0, end: Infinity };
    const partEnd = part.start + part.size;
    const length = part.grows === true ? fs.fstatSync(part.fd).size : part.size;
    const start = kernel.seek(part.fd, "data", offset - part.start);
    if (start === "ENXIO") return { start: part.start + length, end: partEnd }; // nothing but a hole follows
    if (typeof start === "string") return { start: part.start, end: partEnd }; // a filesystem that cannot tell
    const end = kernel.seek(part.fd, "hole", start);
    const dataEnd = typeof end === "string" ? partEnd : part.start + end;
    return { start: part.start + start, end: dataEnd >= file.size ? Infinity : dataEnd };
  };
  const remembered = remembering(find);
  // A running VM may since have filled a hole, also with old data that it copied from a backing file.
  return (offset) => (partAt(parts, offset)?.grows === true ? find : remembered)(offset);
}

function findInSegments(segments: PackedExtents, size: number): FindData {
  return (position) => {
    const { offset = size, length = Infinity } = segments.endingAfter(position) ?? {};
    return { start: offset, end: offset + length };
  };
}
