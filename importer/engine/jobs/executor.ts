/**
 * Runs jobs: decodes the bytes, skips zeros and writes. Each thread has one executor, which
 * reuses its buffers.
 */
import { performance } from "node:perf_hooks";
import { crc32 } from "node:zlib";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { createBlockDecoder, type BlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import { chooseCrc32 } from "../../../formats/codecs/crc32.ts";
import { copyBytes } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import { loadKernel } from "../../system/kernel.ts";
import { pageAligned } from "../../system/page-aligned.ts";
import { beat } from "../../system/threads/pending-writes.ts";
import type { ReadSpec } from "../../io/random-access.ts";
import { PositionedWriter } from "../../targets/positioned-writer.ts";
import { BlockMap, type DiskWriterSpec } from "../../targets/table/block-map.ts";
import { blockSizeInJobs, Collector, openBlockEncoder, type Blocks } from "../ordered/collector.ts";
import { TurnTaker } from "../ordered/turns.ts";
import { Counters } from "../threads/counters.ts";
import { DiskSums } from "../disk-sums.ts";
import { beyondEnd, decodingFailed } from "../extent-errors.ts";
import { ITEM, ITEM_FIELDS, itemEncoding, itemField, PLAIN, type Job, type JobResult } from "./job.ts";
import { waitToWrite, type WriteLimit } from "./write-limit.ts";
import { openReflink, type Reflink } from "../reflink.ts";
import { splitZeros } from "../../io/zero-search.ts";

/** The settings of a job executor, as plain data that can be sent to a thread. */
export interface ExecutorSpec {
  /** The local image file, if there is one. */
  readonly read: ReadSpec | undefined;
  /** Where a job without an `output` writes. If undefined, its data is decoded and discarded. */
  readonly writer: DiskWriterSpec | undefined;
  /** The shared word of `Turns`. Set if the writer has a map. */
  readonly turns?: Int32Array | undefined;
  /** Set if the output is compressed. */
  readonly blocks?: Blocks | undefined;
  /** Whether unwritten ranges of the target read as zeros. */
  readonly startsZeroed: boolean;
  /** Reflink unencoded data from the image file instead of writing it, where possible. */
  readonly reflink?: boolean;
  /** Shared memory for the disk's checksums (a DiskSums). All decoded data is added to them, for later verification. */
  readonly sums?: SharedArrayBuffer | undefined;
  /** Gets the disk's first bytes, for a target that keeps none. */
  readonly head?: Uint8Array | undefined;
  readonly limit?: WriteLimit | undefined;
  readonly decoders: DecoderChoice;
  readonly counters: SharedArrayBuffer;
  /** A flag shared by all threads; once it is set, the rest of a job is abandoned. */
  readonly stopped?: SharedArrayBuffer;
  readonly heartbeat?: Float64Array;
}

/** Decoded clusters that follow each other on the disk are gathered up to this length before they are written. */
const GATHER_LENGTH = 512 * 1024;
/** A job that waits for its turn keeps this much. A longer one holds its turn while it decodes the rest. */
const KEPT_LENGTH = 4 * GATHER_LENGTH;

/**
 * On a target that does not start zeroed, runs of zeros shorter than this are written like data. Longer runs are
 * reported to the target, which zeroes them itself.
 */
export const MIN_ZERO_RANGE = 64 * 1024;

export class JobExecutor {
  readonly counters: Counters;
  readonly #spec: ExecutorSpec;
  readonly #writer: PositionedWriter | undefined;
  readonly #turns: TurnTaker | undefined;
  readonly #encoder: BlockEncoder | undefined;
  readonly #ownCollector: Collector;
  /** Set while a job with an `output` runs. */
  #collector: Collector | undefined;
  readonly #reflink: Reflink | undefined;
  readonly #sums: DiskSums | undefined;
  readonly #decoder: BlockDecoder;
  readonly #stopped: Int32Array;
  #gathered = Buffer.alloc(0);
  /** The bytes before it wait for the job's turn. */
  #gatheredStart = 0;
  #gatheredLength = 0;
  #gatheredOffset = 0;
  #zeroRanges: number[] = [];
  #crc: number | undefined;
  #isSequential = false;
  #turn = 0;

  constructor(spec: ExecutorSpec) {
    this.#spec = spec;
    this.counters = new Counters(spec.counters);
    const { writer, turns } = spec;
    this.#writer = writer && new PositionedWriter(writer);
    if (writer?.map !== undefined && turns === undefined) throw new Error("a table's blocks need turns");
    this.#turns = writer?.map && turns && new TurnTaker(new BlockMap(writer.map, writer), turns);
    this.#encoder =
      spec.blocks && openBlockEncoder(spec.blocks, spec.decoders, (ms) => this.#computed("compressMs", ms));
    this.#ownCollector = new Collector(spec.blocks, this.#encoder);
    this.#reflink = spec.reflink === true ? openReflink(spec.read, spec.writer, loadKernel()) : undefined;
    this.#sums = spec.sums && new DiskSums(spec.sums, chooseCrc32(spec));
    this.#decoder = createBlockDecoder(spec.decoders);
    this.#stopped = new Int32Array(spec.stopped ?? new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  }

  /** @throws FormatError FORMAT_CORRUPT where the bytes do not decode; TargetError */
  run(job: Job): JobResult {
    this.#zeroRanges = [];
    this.#crc = job.needsCrc === true ? 0 : undefined;
    this.#isSequential = job.isSequential === true && this.#turns === undefined;
    this.#collector = job.output && this.#ownCollector.begin(job.output);
    this.#turn = job.turn ?? 0;
    try {
      this.#runRows(job);
      this.#writeInTurn(true);
    } catch (error) {
      this.#turns?.cancel();
      throw error;
    }
    return { zeroRanges: Float64Array.from(this.#zeroRanges), crc: this.#crc, pieces: this.#collector?.finish() };
  }

  /** Compresses the block at the start of this shared memory, in place. @returns its new length */
  compress(memory: Uint8Array): number {
    if (this.#encoder === undefined) throw new Error("the output is not compressed");
    const started = performance.now();
    const encoded = this.#encoder.encode(memory.subarray(0, this.#spec.blocks?.size));
    if (encoded.buffer !== memory.buffer) copyBytes(memory, encoded);
    this.counters.add("writeMs", performance.now() - started);
    return encoded.length;
  }

  [Symbol.dispose](): void {
    this.#decoder.close();
    this.#encoder?.close?.();
  }

  #runRows(job: Job): void {
    const { bytes, items, positions } = job;
    for (let row = 0; row < items.length / ITEM_FIELDS;) {
      if (Atomics.load(this.#stopped, 0) !== 0) break;
      if (itemField(items, row, ITEM.encoding) === PLAIN) row = this.#plain(job, row);
      else {
        const at = positions[row] as number;
        this.#encoded(items, row, bytes.subarray(at, at + itemField(items, row, ITEM.storedLength)));
        row += 1;
      }
    }
    this.#flush();
  }

  /**
   * Writes a plain row together with the plain rows that follow it both on the disk and in memory.
   * @returns the next row
   */
  #plain({ bytes, items, positions }: Job, first: number): number {
    this.#flush();
    const [offset, at] = [itemField(items, first, ITEM.offset), positions[first] as number];
    // Each row is reflinked from its own place in the image file.
    const isShared = this.#reflink !== undefined;
    const end = isShared ? first + 1 : items.length / ITEM_FIELDS;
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
    this.#put(bytes.subarray(at, at + length), offset, isShared ? itemField(items, first, ITEM.storedAt) : undefined);
    return row;
  }

  #encoded(items: Float64Array, row: number, stored: Uint8Array): void {
    const offset = itemField(items, row, ITEM.offset);
    const length = itemField(items, row, ITEM.length);
    const skip = itemField(items, row, ITEM.skip);
    const decodedLength = itemField(items, row, ITEM.decodedLength);
    const follows = this.#gatheredOffset + this.#gatheredLength === offset && skip === 0;
    if (!follows || this.#gatheredLength + decodedLength > GATHER_LENGTH) this.#flush();
    if (this.#gatheredStart + this.#gatheredLength + decodedLength > this.#gathered.length) {
      this.#flush();
      if (this.#gatheredStart > 0) this.#writeInTurn(false);
      if (this.#gathered.length < decodedLength)
        this.#gathered = pageAligned(Math.max(this.#turns ? KEPT_LENGTH : GATHER_LENGTH, decodedLength));
    }
    const at = this.#gatheredStart + this.#gatheredLength;
    const into = this.#gathered.subarray(at, at + decodedLength);
    const started = performance.now();
    try {
      this.#decoder.decode(itemEncoding(items, row), stored, into, skip + length);
    } catch (error) {
      throw decodingFailed(error, offset, itemField(items, row, ITEM.storedAt));
    }
    this.#computed("decodeMs", performance.now() - started);
    this.counters.add("bytesDecoded", decodedLength);
    if (skip !== 0) {
      this.#put(into.subarray(skip, skip + length), offset);
      this.#keep(decodedLength);
      return;
    }
    if (this.#gatheredLength === 0) this.#gatheredOffset = offset;
    this.#gatheredLength += length;
    if (length < decodedLength) this.#flush();
  }

  /** Time spent on the CPU is no pause of the target, however long the whole job takes. */
  #computed(counter: "decodeMs" | "compressMs", ms: number): void {
    this.counters.add(counter, ms);
    beat(this.#spec.heartbeat);
  }

  #flush(): void {
    if (this.#gatheredLength === 0) return;
    const length = this.#gatheredLength;
    this.#gatheredLength = 0;
    this.#put(this.#gathered.subarray(this.#gatheredStart, this.#gatheredStart + length), this.#gatheredOffset);
    this.#keep(length);
  }

  #keep(length: number): void {
    if (this.#turns !== undefined) this.#gatheredStart += length;
  }

  #writeInTurn(isLast: boolean): void {
    if (this.#turns === undefined) return;
    const writes = this.#turns.place(this.#turn, isLast);
    const started = performance.now();
    for (const [hostOffset, bytes] of writes) {
      if (Atomics.load(this.#stopped, 0) === 0) this.#write(bytes, hostOffset);
      beat(this.#spec.heartbeat);
    }
    this.counters.add("writeMs", performance.now() - started);
    this.#gatheredStart = 0;
  }

  #write(bytes: Uint8Array, offset: number): void {
    const { limit, heartbeat } = this.#spec;
    const writer: Pick<PositionedWriter, "write"> | undefined = this.#collector ?? this.#writer;
    if (limit === undefined || writer === undefined) return writer?.write(bytes, offset, this.#isSequential);
    for (let at = 0; at < bytes.length; at += limit.pieceLength) {
      const piece = bytes.subarray(at, at + limit.pieceLength);
      waitToWrite(limit, piece.length, this.#stopped, heartbeat);
      writer.write(piece, offset + at);
    }
  }

  /** @param hostOffset where the image file stores these bytes unencoded, if it does */
  #put(bytes: Uint8Array, offset: number, hostOffset?: number): void {
    if (this.#crc !== undefined) this.#crc = crc32(bytes, this.#crc);
    this.#sums?.add(bytes, offset);
    const { head } = this.#spec;
    if (head !== undefined && offset < head.length) head.set(bytes.subarray(0, head.length - offset), offset);
    const started = performance.now();
    let writeMs = 0;
    const putRun = (start: number, end: number, zero: boolean): void => {
      if (zero && (this.#spec.startsZeroed || end - start >= MIN_ZERO_RANGE)) {
        this.counters.add("bytesZeroed", end - start);
        if (!this.#spec.startsZeroed) this.#zeroRanges.push(offset + start, end - start);
        // Out of disk order, a block is known to be complete only if its zeros arrive too.
        if (this.#spec.blocks?.isAscending === false)
          this.#collector?.write(bytes.subarray(start, end), offset + start);
        return;
      }
      const before = performance.now();
      const isShared = hostOffset !== undefined && this.#reflink?.(hostOffset + start, offset + start, end - start);
      if (isShared === true) this.counters.add("bytesShared", end - start);
      else if (this.#turns !== undefined) this.#turns.add(bytes.subarray(start, end), offset + start);
      else this.#write(bytes.subarray(start, end), offset + start);
      writeMs += performance.now() - before;
      this.counters.add("bytesWritten", end - start);
      this.counters.add("writes", 1);
    };
    splitZeros(bytes, offset, putRun, blockSizeInJobs(this.#spec.blocks));
    beat(this.#spec.heartbeat);
    this.counters.add("writeMs", writeMs);
    this.counters.add("zeroSearchMs", performance.now() - started - writeMs);
  }
}
