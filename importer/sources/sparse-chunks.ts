/**
 * Reads a local source as chunks of data and lengths of zeros for a sparse upload, without reading the file's holes.
 */
import { readFully } from "../../formats/helpers/byte-stream.ts";
import type { Source } from "./source.ts";
import type { SparseChunk } from "../io/sparse-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { fileVersion } from "../system/file-version.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Extent } from "../../formats/disk-format.ts";
import { dataRanges } from "../io/data-ranges.ts";
import { RangeReader } from "../io/range-reader.ts";
import { SourceError } from "../errors.ts";

/**
 * Chunks end at multiples of 1 MiB, so that equal content has the same encoding wherever the file's holes are. A
 * resumed upload encodes the file again, and relies on getting the same bytes.
 * @throws SourceError, SOURCE_CHANGED if a file is modified meanwhile
 */
export async function* sparseChunks(source: Source): AsyncGenerator<SparseChunk> {
  const { file } = source;
  if (file === undefined) {
    const buffer = new Uint8Array(MIB);
    const stream = source.stream();
    for (let count; (count = await readFully(stream, buffer)) > 0;) yield buffer.subarray(0, count);
    return;
  }

  const version = fileVersion(file.spec.fd);
  const reader = new RangeReader(file);
  const yielder = new EventLoopYielder();
  for (const { kind, offset, length } of extentsOf(file)) {
    if (kind !== "data") {
      yield length;
      continue;
    }
    for await (const piece of reader.read(offset, offset + length)) {
      if (piece.bytes.length < piece.length) throw changed(source);
      for (let at = -(piece.offset % MIB); at < piece.length; at += MIB)
        yield piece.bytes.subarray(Math.max(0, at), at + MIB);
      await yielder.due();
    }
  }
  if (fileVersion(file.spec.fd) !== version) throw changed(source);
}

function* extentsOf(file: RandomAccess): Generator<Extent> {
  const ranges = dataRanges(file);
  // List the extents for 256 MiB at a time, so that the list stays small even if the file is fragmented.
  const step = 256 * MIB;
  for (let offset = 0; offset < file.size; offset += step) {
    const length = Math.min(step, file.size - offset);
    yield* ranges.split({ kind: "data", offset, length, stored: { encoding: "plain", offset, length } });
  }
}

function changed({ name }: Source): SourceError {
  return new SourceError("SOURCE_CHANGED", `${name} was modified while it was being read`);
}
