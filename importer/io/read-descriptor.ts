/**
 * One positioned read from a local file. With O_DIRECT the memory, offset and length must be aligned, so the bytes of
 * any other read pass through an aligned buffer.
 */
import fs from "node:fs";
import { alignUp, MIB } from "../../formats/helpers/bytes.ts";
import { alignedBuffer } from "../system/direct-io.ts";
import { isPageAligned, PAGE } from "../system/page-aligned.ts";

export interface Descriptor {
  readonly fd: number;
  /** The file was opened with O_DIRECT. */
  readonly direct?: boolean | undefined;
  /** The file may grow, so its stated size is only a bound, and a read is short at its present end. */
  readonly grows?: boolean | undefined;
}

/** Even a short read takes a whole buffer, and a used image has many of them pending. */
const BUFFER_LENGTH = MIB / 2 + PAGE;
/** Further direct reads are synchronous, which bounds the buffers. */
const MAX_PENDING = 8;

const spareBuffers: Buffer[] = [];
let pending = 0;

/** @returns the count, which may be short, and is 0 only at the file's end @throws errors of node:fs */
export function readSome(file: Descriptor, into: Uint8Array, position: number): number {
  if (canReadInPlace(file, into, position)) return fs.readSync(file.fd, into, 0, into.length, position);
  using aligned = new AlignedRead(into, position);
  return aligned.deliver(fs.readSync(file.fd, aligned.buffer, 0, aligned.length, aligned.position));
}

/** As `readSome`, on one of libuv's threads. */
export function readSomeInBackground(file: Descriptor, into: Uint8Array, position: number): Promise<number> {
  return canReadInPlace(file, into, position)
    ? read(file, into, into.length, position)
    : readAligned(file, into, position);
}

async function readAligned(file: Descriptor, into: Uint8Array, position: number): Promise<number> {
  if (pending >= MAX_PENDING) return readSome(file, into, position);
  using aligned = new AlignedRead(into, position);
  return aligned.deliver(await read(file, aligned.buffer, aligned.length, aligned.position));
}

function read({ fd }: Descriptor, into: Uint8Array, length: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.read(fd, into, 0, length, position, (error, count) => (error === null ? resolve(count) : reject(error)));
  });
}

function canReadInPlace({ direct }: Descriptor, into: Uint8Array, position: number): boolean {
  return direct !== true || (position % PAGE === 0 && into.length % PAGE === 0 && isPageAligned(into));
}

/** A read that is widened to whole pages. */
class AlignedRead implements Disposable {
  readonly buffer = spareBuffers.pop() ?? alignedBuffer(BUFFER_LENGTH, PAGE);
  readonly position: number;
  readonly length: number;
  readonly #into: Uint8Array;
  readonly #skip: number;

  constructor(into: Uint8Array, position: number) {
    pending += 1;
    this.#into = into;
    this.#skip = position % PAGE;
    this.position = position - this.#skip;
    this.length = Math.min(BUFFER_LENGTH, alignUp(this.#skip + into.length, PAGE));
  }

  /** Copies the wanted bytes out of the `count` that were read, and returns their number. */
  deliver(count: number): number {
    return this.buffer.copy(this.#into, 0, this.#skip, count);
  }

  [Symbol.dispose](): void {
    pending -= 1;
    spareBuffers.push(this.buffer);
  }
}

/** Closes a file that was only read. On a disconnected mount that fails too, which would hide the error of the read. */
export function closeAfterReading(fd: number): void {
  try {
    fs.closeSync(fd);
  } catch {
    // Linux has released the descriptor all the same.
  }
}
