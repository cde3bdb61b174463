/**
 * Writes and reads a descriptor in whole sectors.
 *
 * Extents have a granularity of 512 bytes or less, but a device may need multiples of 4096. A partial sector is
 * therefore read, patched and written. For O_DIRECT, data is copied through an aligned buffer.
 */
import fs from "node:fs";
import { alignDown, alignUp, MIB } from "../../../formats/helpers/bytes.ts";
import type { Remedy } from "../../../formats/remedy.ts";
import { toTargetError } from "../../errors.ts";
import { alignedBuffer } from "../../system/direct-io.ts";
import type { Kernel } from "../../system/kernel.ts";
import { PAGE } from "../../system/page-aligned.ts";
import { readFully, writeFully } from "../../system/positioned-io.ts";
import { REQUEST_BYTES, type WriteQueue } from "./write-queue.ts";

/** An open file or device, as plain data that can be sent to a thread. */
export interface SectorSpec {
  readonly fd: number;
  /** The target's name, which is safe to show in messages. */
  readonly name: string;
  /** The alignment of every write's offset and length; 1 for none. */
  readonly sectorSize: number;
  /** The descriptor is O_DIRECT. */
  readonly direct: boolean;
  /** Replaces the usual remedy for its errors. */
  readonly remedy?: Remedy;
}

/** Shared memory, so that it is not copied on its way to a thread. */
export const ZEROS = new Uint8Array(new SharedArrayBuffer(MIB));

/** Runs a call of node:fs. @param doing see `toTargetError` @throws TargetError */
export function storageCall<T>({ name, remedy }: SectorSpec, doing: string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw toTargetError(error, doing, name, remedy);
  }
}

export function writeZeros(writer: Pick<SectorWriter, "write">, offset: number, length: number): void {
  for (let done = 0; done < length; done += ZEROS.length) writer.write(ZEROS.subarray(0, length - done), offset + done);
}

/** The first offset of a file from `offset` on that may hold data, or Infinity. */
export function nextDataIn(fd: number, offset: number, kernel: Kernel | undefined): number {
  const next = kernel?.seek(fd, "data", offset);
  if (next === "ENXIO") return Infinity;
  return typeof next === "number" ? next : offset;
}

export class SectorWriter {
  readonly #spec: SectorSpec;
  readonly #queue: WriteQueue | undefined;
  #buffer: Buffer | undefined;

  /** @param queue takes the whole sectors. Without it, each write is complete when it returns. */
  constructor(spec: SectorSpec, queue?: WriteQueue) {
    this.#spec = spec;
    this.#queue = queue;
  }

  /** @throws TargetError */
  write(bytes: Uint8Array, offset: number): void {
    const [{ sectorSize }, end] = [this.#spec, offset + bytes.length];
    const wholeStart = Math.min(end, alignUp(offset, sectorSize));
    const wholeEnd = Math.max(wholeStart, alignDown(end, sectorSize));
    storageCall(this.#spec, `write ${bytes.length} bytes at ${offset} to`, () => {
      if (wholeStart > offset) this.#patch(bytes.subarray(0, wholeStart - offset), offset);
      if (wholeEnd > wholeStart) this.#writeWhole(bytes.subarray(wholeStart - offset, wholeEnd - offset), wholeStart);
      if (end > wholeEnd) this.#patch(bytes.subarray(wholeEnd - offset), wholeEnd);
    });
  }

  /** Reads until `into` is full or the file ends. @returns the count @throws errors of node:fs */
  read(into: Uint8Array, offset: number): number {
    const { fd, sectorSize, direct } = this.#spec;
    if (!direct) return readFully(fd, into, offset);
    let done = 0;
    while (done < into.length) {
      const skip = (offset + done) % sectorSize;
      const length = Math.min(REQUEST_BYTES, alignUp(skip + into.length - done, sectorSize));
      const count = fs.readSync(fd, this.#aligned, 0, length, offset + done - skip);
      if (count <= skip) break;
      done += this.#aligned.copy(into, done, skip, count);
    }
    return done;
  }

  get #aligned(): Buffer {
    return (this.#buffer ??= alignedBuffer(REQUEST_BYTES, PAGE));
  }

  /** `bytes` must lie within one sector. */
  #patch(bytes: Uint8Array, offset: number): void {
    const { fd, sectorSize } = this.#spec;
    const [start, sector] = [alignDown(offset, sectorSize), this.#aligned.subarray(0, sectorSize)];
    sector.fill(0, readFully(fd, sector, start)); // past the end of a file
    sector.set(bytes, offset - start);
    writeFully(fd, sector, start);
  }

  #writeWhole(bytes: Uint8Array, offset: number): void {
    const { fd, direct } = this.#spec;
    if (!direct) return writeFully(fd, bytes, offset);
    if (this.#queue !== undefined) return this.#queue.write(bytes, offset);
    for (let done = 0; done < bytes.length; done += REQUEST_BYTES) {
      const piece = bytes.subarray(done, done + REQUEST_BYTES);
      this.#aligned.set(piece);
      writeFully(fd, this.#aligned.subarray(0, piece.length), offset + done);
    }
  }
}
