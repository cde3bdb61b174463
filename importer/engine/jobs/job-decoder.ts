/**
 * Turns a job into the pieces that have to be written: it decodes the job's bytes, finds their zeros, and compresses whole
 * blocks for a compressed output. It knows no target. Plain bytes stay where they are, and all others go into the job's slot.
 */
import { performance } from "node:perf_hooks";
import { crc32 } from "node:zlib";
import { createBlockDecoder, type BlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { chooseCrc32 } from "../../../formats/codecs/crc32.ts";
import { alignDown, copyBytes, isZero, KIB } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import { beyondEnd, decodingFailed } from "../../io/extent-errors.ts";
import { MAX_ZERO_GRAIN, splitZeros } from "../../io/zero-search.ts";
import { step, type Control } from "../../system/threads/request.ts";
import type { BlockSpec } from "../../targets/output/output.ts";
import type { Piece } from "../../targets/writer/disk-writer.ts";
import { DiskSums } from "../disk-sums.ts";
import { newCounters, type Counters } from "./counters.ts";
import { ITEM, ITEM_FIELDS, itemEncoding, itemField, MIN_ZERO_RANGE, PLAIN, type Job } from "./job.ts";

/** Plain data that can be sent to a thread. */
export interface DecoderSpec {
  readonly libraries: DecoderChoice;
  /** Whether all zeros may be left out. If not, short runs count as data, and long ones are reported. */
  readonly skipsZeros: boolean;
  /** Set if the output is compressed. `isAscending` means that the jobs and their rows come in disk order. */
  readonly blocks?: (BlockSpec & { readonly isAscending: boolean }) | undefined;
  /** The descriptor of the image file, if its plain data should be reflinked. */
  readonly reflinksFrom?: number | undefined;
  /** The memory of a `DiskSums`, to which all decoded data is added. */
  readonly sums?: SharedArrayBuffer | undefined;
  /** Gets the disk's first bytes, for a target that keeps none. */
  readonly head?: Uint8Array | undefined;
}

export interface Decoded {
  readonly pieces: Piece[];
  /** See `JobResult`. */
  readonly zeroRanges: number[];
  crc: number | undefined;
  readonly counters: Counters;
}

/** Neighbouring clusters are gathered up to this length, and then searched while they are still in the CPU's cache. */
const GATHER_LENGTH = 512 * KIB;

export class JobDecoder {
  readonly #spec: DecoderSpec;
  readonly #control: Control;
  readonly #sums: DiskSums | undefined;
  #decoder: BlockDecoder | undefined;
  #encoder: BlockEncoder | undefined;
  #decoded = nothing(false);
  /** The unused part of the slot. */
  #room: Uint8Array = new Uint8Array(0);

  constructor(spec: DecoderSpec, control: Control) {
    this.#spec = spec;
    this.#control = control;
    this.#sums = spec.sums && new DiskSums(spec.sums, chooseCrc32({ decoders: spec.libraries }));
  }

  /** @param slot shared memory of the job's `bytesForSlot` @throws FormatError FORMAT_CORRUPT */
  decode(job: Job, slot: Uint8Array): Decoded {
    [this.#decoded, this.#room] = [nothing(job.needsCrc === true), slot];
    for (let row = 0; row < job.items.length / ITEM_FIELDS; step(this.#control))
      row = itemField(job.items, row, ITEM.encoding) === PLAIN ? this.#plain(job, row) : this.#encoded(job, row);
    return this.#decoded;
  }

  /** Compresses a block into `room`, which may be the block's own memory. A block of zeros becomes empty. */
  compress(block: Uint8Array, room: Uint8Array): Uint8Array {
    const { blocks, libraries } = this.#spec;
    this.#encoder ??= blocks && outputFormats[blocks.format]?.compression?.openEncoder(blocks.compression, libraries);
    if (this.#encoder === undefined) throw new Error("the output is not compressed");
    const encoded = isZero(block) ? new Uint8Array(0) : this.#encoder.encode(block);
    if (encoded.buffer !== room.buffer || encoded.byteOffset !== room.byteOffset) copyBytes(room, encoded);
    step(this.#control);
    return room.subarray(0, encoded.length);
  }

  [Symbol.dispose](): void {
    this.#decoder?.close();
    this.#encoder?.close?.();
  }

  /** Takes a plain row, and the plain rows that follow it both on the disk and in memory. @returns the next row */
  #plain({ bytes, items, positions }: Job, first: number): number {
    const [offset, at] = [itemField(items, first, ITEM.offset), positions[first] as number];
    const fd = this.#spec.reflinksFrom;
    // Each row is reflinked from its own place in the image file.
    const end = fd === undefined ? items.length / ITEM_FIELDS : first + 1;
    let [row, length] = [first, 0];
    do {
      const stored = Math.min(itemField(items, row, ITEM.storedLength), bytes.length - at - length);
      if (stored < itemField(items, row, ITEM.length)) throw beyondEnd(offset + length);
      length += itemField(items, row++, ITEM.length);
    } while (
      row < end &&
      itemField(items, row, ITEM.encoding) === PLAIN &&
      itemField(items, row, ITEM.offset) === offset + length &&
      positions[row] === at + length
    );
    const origin = fd === undefined ? undefined : { fd, offset: itemField(items, first, ITEM.storedAt) };
    this.#found({ offset, bytes: bytes.subarray(at, at + length), origin });
    return row;
  }

  /** Decodes a row, and the encoded rows that follow it on the disk. @returns the next row */
  #encoded({ bytes, items, positions }: Job, first: number): number {
    const [offset, skip] = [itemField(items, first, ITEM.offset), itemField(items, first, ITEM.skip)];
    const [{ counters }, started] = [this.#decoded, performance.now()];
    const decoder = (this.#decoder ??= createBlockDecoder(this.#spec.libraries));
    let [row, length, decodedLength] = [first, 0, 0];
    const field = (column: number): number => itemField(items, row, column);
    do {
      const at = positions[row] as number;
      const into = this.#room.subarray(decodedLength, (decodedLength += field(ITEM.decodedLength)));
      try {
        const stored = bytes.subarray(at, at + field(ITEM.storedLength));
        decoder.decode(itemEncoding(items, row), stored, into, skip + field(ITEM.length));
      } catch (error) {
        throw decodingFailed(error, field(ITEM.offset), field(ITEM.storedAt));
      }
      length += field(ITEM.length);
      row++;
    } while (
      length === decodedLength &&
      field(ITEM.encoding) !== PLAIN &&
      field(ITEM.offset) === offset + length &&
      field(ITEM.skip) === 0 &&
      length + field(ITEM.decodedLength) <= GATHER_LENGTH
    );
    if (skip > 0) this.#room.copyWithin(0, skip, skip + length);
    counters.decodeMs += performance.now() - started;
    counters.bytesDecoded += decodedLength;
    this.#found({ offset, bytes: this.#take(length) });
    return row;
  }

  /** Takes a range of the disk's data, and keeps those parts of it that must be written. */
  #found({ offset, bytes, origin }: Piece): void {
    const [decoded, { head, blocks, skipsZeros }] = [this.#decoded, this.#spec];
    const { counters, zeroRanges } = decoded;
    if (decoded.crc !== undefined) decoded.crc = crc32(bytes, decoded.crc);
    this.#sums?.add(bytes, offset);
    if (head !== undefined && offset < head.length) head.set(bytes.subarray(0, head.length - offset), offset);
    const [started, compressedMs] = [performance.now(), counters.compressMs];
    const onRun = (start: number, end: number, zero: boolean): void => {
      const isLeftOut = zero && (skipsZeros || end - start >= MIN_ZERO_RANGE);
      counters[isLeftOut ? "bytesZeroed" : "bytesWritten"] += end - start;
      counters.writes += Number(!isLeftOut);
      if (isLeftOut && !skipsZeros) zeroRanges.push(offset + start, end - start);
      // Out of disk order, a block is known to be complete only if its zeros arrive too.
      if (isLeftOut && blocks?.isAscending !== false) return;
      const from = origin && { ...origin, offset: origin.offset + start };
      if (blocks === undefined)
        decoded.pieces.push({ offset: offset + start, bytes: bytes.subarray(start, end), origin: from });
      else this.#keepBlocks(bytes.subarray(start, end), offset + start, blocks.size);
    };
    splitZeros(bytes, offset, onRun, blocks && Math.min(blocks.size, MAX_ZERO_GRAIN));
    counters.zeroSearchMs += performance.now() - started - (counters.compressMs - compressedMs);
  }

  /** Compresses the whole blocks of a run. A part of a block stays plain, since another job may have the rest. */
  #keepBlocks(run: Uint8Array, start: number, size: number): void {
    const [{ pieces, counters }, started] = [this.#decoded, performance.now()];
    for (let offset = start, end; offset < start + run.length; offset = end) {
      end = Math.min(alignDown(offset, size) + size, start + run.length);
      const bytes = run.subarray(offset - start, end - start);
      if (bytes.length < size) pieces.push({ offset, bytes });
      else pieces.push({ offset, bytes: this.#take(this.compress(bytes, this.#room).length), isCompressed: true });
    }
    counters.compressMs += performance.now() - started;
  }

  /** Keeps the first bytes of the room from being used again. */
  #take(length: number): Uint8Array {
    const taken = this.#room.subarray(0, length);
    this.#room = this.#room.subarray(length);
    return taken;
  }
}

function nothing(needsCrc: boolean): Decoded {
  return { pieces: [], zeroRanges: [], crc: needsCrc ? 0 : undefined, counters: newCounters() };
}
