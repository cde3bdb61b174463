/**
 * Writes to a target's descriptor from any thread, in whole sectors.
 *
 * Extents have a granularity of 512 bytes or less, but a device may need multiples of 4096. A partial sector is
 * therefore read, patched and written under a shared lock, so two threads can write its halves in any order. A device's
 * first MiB goes to shared memory until commit. For O_DIRECT, data is copied through an aligned buffer.
 */
import fs from "node:fs";
import { alignDown, alignUp, MIB } from "../../formats/helpers/bytes.ts";
import type { Remedy } from "../../formats/remedy.ts";
import { alignedBuffer } from "../system/direct-io.ts";
import { loadKernel, type Kernel } from "../system/kernel.ts";
import { tuningOf } from "../system/tuning.ts";
import { TargetError, toTargetError } from "../errors.ts";
import { addWritten, leftoverRecord, RECORD_BEHIND_MARK, type WrittenSums } from "./device/leftover.ts";
import { recheckMark, type Ownership } from "./device/ownership.ts";
import { allocateLocks, withLock } from "./shared-locks.ts";
import { WriteBehind, writeBehindSpec, type WriteBehindSpec } from "./write-behind.ts";
import { SLOT_BYTES, WriteQueue, type WriteQueueSpec } from "./write-queue.ts";
import { readFully, writeFully } from "../system/positioned-io.ts";

/** The settings and shared state of a writer, as plain data that can be sent to a thread. */
export interface WriterSpec {
  readonly fd: number;
  /** The target's name, which is safe to show in messages. */
  readonly name: string;
  /** The alignment of every write's offset and length; 1 for none. */
  readonly sectorSize: number;
  /** The target's size limit in bytes. A write past it fails with TARGET_TOO_SMALL. */
  readonly capacity: number | undefined;
  /** The descriptor is O_DIRECT. */
  readonly direct: boolean;
  /** The queue for asynchronous O_DIRECT writes. If undefined, each write is complete when it returns. */
  readonly queue?: WriteQueueSpec | undefined;
  /** The disk's first bytes, kept here until commit. */
  readonly heldHead: SharedArrayBuffer | undefined;
  /** Set for a device. Writes fail with TARGET_BUSY once another run has taken it over. */
  readonly ownership?: Ownership | undefined;
  /** Set for a device that others may write after a failed import. */
  readonly sums?: WrittenSums | undefined;
  /** The mutexes for partial sector writes, from `allocateLocks`. */
  readonly locks: SharedArrayBuffer;
  /** Limits the target's dirty pages. If undefined, they are not limited. */
  readonly writeBehind: WriteBehindSpec | undefined;
  /** Set for a file that is never flushed: the bytes to write before write-behind starts. May be Infinity. */
  readonly unflushedBytes?: number | undefined;
  /** Large writes may be allocated first, where the tuning says so. */
  readonly mayAllocate?: boolean;
  /** Set for a temporary file, with the remedy for its errors. */
  readonly temporary?: { readonly remedy: Remedy };
}

/** Completes a spec with the state that all writers of a descriptor share: locks, and a queue or write-behind. */
export function writerSpec(place: Omit<WriterSpec, "locks" | "writeBehind">, kernel: Kernel | undefined): WriterSpec {
  const { fd, direct, temporary, unflushedBytes } = place;
  const queue = direct ? WriteQueue.open(fd, kernel)?.spec : undefined;
  const writeBehind =
    direct || unflushedBytes === Infinity
      ? undefined
      : writeBehindSpec(fd, kernel !== undefined, temporary !== undefined, unflushedBytes);
  return { ...place, queue, writeBehind, locks: allocateLocks() };
}

/** Memory for O_DIRECT is aligned to a page, which every device accepts. */
const MEMORY_ALIGNMENT = 4096;

const ZERO_LENGTH = MIB;

/** Allocating for shorter writes would fragment the file. */
const MIN_ALLOCATED_WRITE = MIB;

export class PositionedWriter {
  readonly #spec: WriterSpec;
  readonly #head: Uint8Array;
  readonly #writeBehind: WriteBehind | undefined;
  readonly #queue: WriteQueue | undefined;
  #unheld: PositionedWriter | undefined;
  #sector: Buffer | undefined;
  #aligned: Buffer | undefined;
  #zeros: Uint8Array | undefined;
  #allocatesFirst: boolean;

  constructor(spec: WriterSpec) {
    this.#spec = spec;
    this.#queue = spec.queue && new WriteQueue(spec.queue);
    this.#head = spec.heldHead === undefined ? new Uint8Array(0) : new Uint8Array(spec.heldHead);
    this.#writeBehind = spec.writeBehind === undefined ? undefined : new WriteBehind(spec.writeBehind);
    this.#allocatesFirst = spec.mayAllocate === true && tuningOf(spec).allocatesFirst === true;
  }

  /**
   * Writes all of `bytes`, and keeps no reference to them.
   * @param isSequential no other thread writes, and the offsets ascend
   * @throws TargetError TARGET_TOO_SMALL past the capacity, else by errno
   */
  write(bytes: Uint8Array, offset: number, isSequential = false): void {
    const { fd, capacity, name, temporary } = this.#spec;
    if (capacity !== undefined && offset + bytes.length > capacity) {
      throw new TargetError("TARGET_TOO_SMALL", `the disk does not fit on ${name} (${capacity} bytes)`, {
        context: { capacity, offset, length: bytes.length },
      });
    }
    const held = Math.max(0, Math.min(bytes.length, this.#head.length - offset));
    if (held > 0) this.#head.set(bytes.subarray(0, held), offset);
    if (held === bytes.length) return;
    recheckMark(this.#spec.ownership);
    // A failure only ends these calls: the write reports any error that matters.
    if (this.#allocatesFirst && isSequential && bytes.length >= MIN_ALLOCATED_WRITE)
      this.#allocatesFirst = loadKernel()?.fallocate(fd, "keep-size", offset, bytes.length) === undefined;
    try {
      this.#writeSectors(bytes.subarray(held), offset + held);
      this.#spec.ownership?.isDirty.fill(1);
      // Jobs are planned far ahead, so only a writer knows when the sums have changed.
      const { sums, heldHead } = this.#spec;
      if (sums !== undefined && addWritten(sums, bytes, offset) && heldHead !== undefined) this.recordLeftover(0);
      this.#writeBehind?.wrote(offset + held, bytes.length - held);
    } catch (error) {
      throw toTargetError(error, `write ${bytes.length} bytes at ${offset} to`, name, temporary?.remedy);
    }
  }

  /** The record lies in a device's first MiB, which `write` would only hold in memory. @throws TargetError */
  recordLeftover(end: number): void {
    const spec = { ...this.#spec, heldHead: undefined, queue: undefined, writeBehind: undefined };
    (this.#unheld ??= new PositionedWriter(spec)).write(leftoverRecord(end, spec.sums), RECORD_BEHIND_MARK);
  }

  /** Writes zeros. @throws TargetError as `write` does */
  zeroes(offset: number, length: number): void {
    this.#zeros ??= new Uint8Array(ZERO_LENGTH);
    for (let done = 0; done < length; done += ZERO_LENGTH) {
      this.write(this.#zeros.subarray(0, Math.min(ZERO_LENGTH, length - done)), offset + done);
    }
  }

  /**
   * Reads through the O_DIRECT descriptor until `into` is full or the file ends.
   * @returns the count
   * @throws errors of node:fs
   */
  readDirect(into: Uint8Array, offset: number): number {
    const { fd, sectorSize } = this.#spec;
    const aligned = (this.#aligned ??= this.#allocate(SLOT_BYTES));
    let done = 0;
    while (done < into.length) {
      const skip = (offset + done) % sectorSize;
      const length = Math.min(SLOT_BYTES, alignUp(skip + into.length - done, sectorSize));
      const count = fs.readSync(fd, aligned, 0, length, offset + done - skip);
      if (count <= skip) break;
      done += aligned.copy(into, done, skip, count);
    }
    return done;
  }

  /** Waits for the queued writes of all threads. @throws TargetError */
  drain(): void {
    recheckMark(this.#spec.ownership);
    try {
      this.#queue?.drain();
    } catch (error) {
      throw toTargetError(error, "write to", this.#spec.name);
    }
  }

  /** Called by the target, once no thread writes any more. */
  close(): void {
    this.#queue?.close();
  }

  #writeSectors(bytes: Uint8Array, offset: number): void {
    const { sectorSize } = this.#spec;
    const end = offset + bytes.length;
    const wholeStart = Math.min(end, alignUp(offset, sectorSize));
    if (wholeStart > offset) this.#patch(bytes.subarray(0, wholeStart - offset), offset);
    const wholeEnd = Math.max(wholeStart, alignDown(end, sectorSize));
    if (wholeEnd > wholeStart) this.#writeWhole(bytes.subarray(wholeStart - offset, wholeEnd - offset), wholeStart);
    if (end > wholeEnd) this.#patch(bytes.subarray(wholeEnd - offset), wholeEnd);
  }

  /** Writes part of a sector by read-modify-write. `bytes` must lie within one sector. */
  #patch(bytes: Uint8Array, offset: number): void {
    const { fd, locks, sectorSize } = this.#spec;
    const start = alignDown(offset, sectorSize);
    const sector = (this.#sector ??= this.#allocate(sectorSize));
    withLock(locks, start / sectorSize, () => {
      const count = readFully(fd, sector, start);
      sector.fill(0, count); // past the end of a file
      sector.set(bytes, offset - start);
      writeFully(fd, sector, start);
    });
  }

  #writeWhole(bytes: Uint8Array, offset: number): void {
    const { fd, direct } = this.#spec;
    if (!direct) {
      writeFully(fd, bytes, offset);
      return;
    }
    if (this.#queue?.isClosed === false) {
      this.#queue.write(bytes, offset);
      return;
    }
    for (let done = 0; done < bytes.length; done += SLOT_BYTES) {
      const piece = bytes.subarray(done, done + SLOT_BYTES);
      const aligned = (this.#aligned ??= this.#allocate(SLOT_BYTES));
      aligned.set(piece);
      writeFully(fd, aligned.subarray(0, piece.length), offset + done);
    }
  }

  #allocate(length: number): Buffer {
    return this.#spec.direct ? alignedBuffer(length, MEMORY_ALIGNMENT) : Buffer.alloc(length);
  }
}
