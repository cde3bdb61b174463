/**
 * Reads long ranges of a file in order. The kernel does not read ahead in a file that was opened with O_DIRECT, so this
 * reader does.
 */
import { alignDown, MIB } from "../../formats/helpers/bytes.ts";
import { openBackgroundAccess } from "./background-access.ts";
import type { Span } from "./pieces.ts";
import type { RandomAccess } from "./random-access.ts";
import { readAhead, READS_AHEAD } from "./read-ahead.ts";
import { throttledFile } from "./throttle.ts";

/** A cached read is short, so that its bytes stay in the CPU's cache. A direct read costs more for each call. */
const CACHED = { length: MIB, depth: 1 };
const DIRECT = { length: 2 * MIB, depth: READS_AHEAD };

export type ReadableFile = Pick<RandomAccess, "readAt"> & Partial<Pick<RandomAccess, "spec" | "pace">>;

export interface ReadPiece extends Span {
  /** Valid until the next piece is requested. Shorter than `length` only at the file's end. */
  readonly bytes: Uint8Array;
}

/** A piece of a disk, all zeros if `bytes` is undefined. The bytes are valid until the next piece is requested. */
export interface DiskPiece extends Span {
  readonly bytes: Uint8Array | undefined;
}

export class RangeReader {
  readonly #file: ReadableFile;
  readonly #reads: typeof CACHED;
  readonly #buffers: Buffer[] = [];

  constructor(file: ReadableFile) {
    const { spec } = file;
    const isDirect = spec?.fd !== undefined && spec.direct === true;
    this.#file = isDirect ? throttledFile(openBackgroundAccess(spec), file.pace) : file;
    this.#reads = isDirect ? DIRECT : CACHED;
  }

  /** Yields [start, end) in pieces that are cut only at multiples of 1 MiB. @throws SourceError */
  async *read(start: number, end: number): AsyncGenerator<ReadPiece> {
    const reads = readAhead(this.#requests(start, end), this.#file, this.#buffers, this.#reads.depth);
    for await (const { request, bytes } of reads) yield { ...request.input, bytes };
  }

  *#requests(start: number, end: number): Generator<{ input: Span }> {
    for (let offset = start, next; offset < end; offset = next) {
      next = Math.min(end, alignDown(offset, MIB) + this.#reads.length);
      yield { input: { offset, length: next - offset } };
    }
  }
}
