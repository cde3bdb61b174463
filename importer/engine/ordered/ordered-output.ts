/**
 * Passes what the threads have collected on to the target, in the order in which the jobs were submitted. The result therefore
 * depends neither on the number of threads nor on their speed.
 */
import { isArrayBuffer } from "node:util/types";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { alignDown, alignUp, MIB } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import type { OrderedWrites, Piece } from "../../targets/target.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import { ITEM, ITEM_FIELDS, itemField, type Job, type JobResult } from "../jobs/job.ts";
import { BlockJoiner } from "./block-joiner.ts";
import { openBlockEncoder, type Blocks } from "./collector.ts";

/** A job is split once it covers this much of the disk, because its output waits in memory. */
export const PART_LENGTH = MIB / 2;
/** Without compression, such short parts would be mostly overhead. So they are longer, and fewer may wait. */
const UNCOMPRESSED_PARTS = { length: 1.5 * MIB, most: 8 } as const;

/** Deflate and zstd expand a block by far less than this factor. */
const MAX_EXPANSION = 1 + 1 / 16;

export class OrderedOutput {
  readonly blocks: Blocks | undefined;
  readonly #target: OrderedWrites;
  readonly #buffers = new JobBuffers(2 * MIB);
  readonly #joiner: BlockJoiner | undefined;
  readonly #encoder: BlockEncoder | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(target: OrderedWrites, isAscending: boolean, libraries: DecoderChoice) {
    this.blocks = target.blocks && { ...target.blocks, isAscending };
    this.#target = target;
    this.#joiner = target.blocks && new BlockJoiner(target.blocks.size, isAscending);
    this.#encoder = target.blocks && openBlockEncoder(target.blocks, libraries);
  }

  /** How many parts may be under way, however many threads there are. */
  get mostParts(): number {
    return this.blocks === undefined ? UNCOMPRESSED_PARTS.most : Infinity;
  }

  /**
   * Splits a job between its rows. The cuts must not depend on the threads: an overlay's short runs of zeros are
   * written, and only longer ones free their clusters.
   */
  split(job: Job): Job[] {
    const { bytes, items, positions } = job;
    // Memory that is not shared moves to one thread.
    if (isArrayBuffer(bytes.buffer)) return [job];
    const length = this.blocks === undefined ? UNCOMPRESSED_PARTS.length : PART_LENGTH;
    const parts: Job[] = [];
    for (let first = 0, end; first < positions.length; first = end) {
      ({ end } = this.#cover(items, first, length));
      parts.push({
        bytes,
        items: items.slice(first * ITEM_FIELDS, end * ITEM_FIELDS),
        positions: positions.slice(first, end),
      });
    }
    return parts;
  }

  /**
   * Starts a job at once, and writes its output after that of all earlier jobs.
   * @param collects false if the job's thread writes by itself
   */
  async run(job: Job, collects: boolean, start: (job: Job) => Promise<JobResult>): Promise<JobResult> {
    const output = collects ? this.#buffers.take(MAX_EXPANSION * this.#cover(job.items, 0).length) : undefined;
    const passed = Promise.all([start({ ...job, output }), this.#last]).then(async ([result]) => {
      const pieces = output === undefined ? [] : piecesIn(output, result);
      // The next job need not wait for this write.
      const writing = pieces.length === 0 ? undefined : this.#target.writeShared?.(pieces);
      if (writing === undefined) await this.#write(pieces);
      return { result, writing };
    });
    this.#last = passed;
    const { result, writing } = await passed;
    await writing;
    if (output !== undefined) this.#buffers.release(output);
    return result;
  }

  /** Writes the last block. Called once all jobs have ended. */
  async finish(): Promise<void> {
    await this.#writeJoined(this.#joiner?.flush(true) ?? []);
  }

  close(): void {
    this.#encoder?.close?.();
  }

  /** The rows from `first` on that reach `limit`, and the length of the blocks that they touch. */
  #cover(items: Float64Array, first: number, limit = Infinity): { end: number; length: number } {
    const size = this.blocks?.size ?? 1;
    let [end, length, reached] = [first, 0, -1];
    for (; end < items.length / ITEM_FIELDS && length < limit; end++) {
      const offset = itemField(items, end, ITEM.offset);
      const start = offset === reached ? alignUp(offset, size) : alignDown(offset, size);
      reached = offset + itemField(items, end, ITEM.length);
      length += alignUp(reached, size) - start;
    }
    return { end, length };
  }

  async #write(pieces: readonly Piece[]): Promise<void> {
    for (const { offset, bytes, isBlock } of pieces) {
      if (this.#joiner !== undefined)
        await this.#writeJoined(isBlock ? this.#joiner.flush(true) : this.#joiner.add(bytes, offset));
      if (bytes.length > 0 && (isBlock || this.#joiner === undefined))
        await this.#target.write({ offset, bytes, isBlock });
    }
  }

  async #writeJoined(pieces: Iterable<Piece>): Promise<void> {
    for (const piece of pieces) {
      const bytes = piece.isBlock && this.#encoder ? this.#encoder.encode(piece.bytes) : piece.bytes;
      if (bytes.length > 0) await this.#target.write({ ...piece, bytes });
    }
  }
}

function piecesIn(output: Uint8Array, { pieces = [] }: JobResult): Piece[] {
  let at = 0;
  return pieces.map(([offset, length, isBlock]) => ({ offset, bytes: output.subarray(at, (at += length)), isBlock }));
}
