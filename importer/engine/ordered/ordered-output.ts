/**
 * Passes what the threads have collected on to the target, in the order in which the jobs were submitted. The result therefore
 * depends neither on the number of threads nor on their speed.
 */
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { copyBytes, MIB } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import type { OrderedWrites, Piece } from "../../targets/target.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import type { Job, JobResult } from "../jobs/job.ts";
import { BlockJoiner } from "./block-joiner.ts";
import { blockSizeInJobs, openBlockEncoder, type Blocks } from "./collector.ts";
import { cover } from "./split-job.ts";

/** Uncompressed parts are long, so only this many may wait. */
const MOST_UNCOMPRESSED_PARTS = 8;

/** Deflate and zstd expand a block by far less than this factor. */
const MAX_EXPANSION = 1 + 1 / 16;

/** The job threads, for blocks that are too large for a job. */
interface Compressors {
  readonly threads: number;
  /** See `JobExecutor.compress`. */
  compress(memory: Uint8Array): Promise<number>;
}

export class OrderedOutput {
  compressors: Compressors | undefined;
  readonly blocks: Blocks | undefined;
  readonly #target: OrderedWrites;
  readonly #buffers = new JobBuffers(2 * MIB);
  readonly #joiner: BlockJoiner | undefined;
  readonly #encoder: BlockEncoder | undefined;
  /** The large blocks that threads are compressing, oldest first. */
  readonly #compressing: { offset: number; memory: Uint8Array; length: Promise<number> }[] = [];
  readonly #blockBuffers = new JobBuffers(1);
  #last: Promise<unknown> = Promise.resolve();

  constructor(target: OrderedWrites, isAscending: boolean, libraries: DecoderChoice) {
    this.blocks = target.blocks && { ...target.blocks, isAscending };
    this.#target = target;
    this.#joiner = target.blocks && new BlockJoiner(target.blocks.size, isAscending);
    this.#encoder =
      target.blocks && blockSizeInJobs(target.blocks) ? openBlockEncoder(target.blocks, libraries) : undefined;
  }

  /** How many parts may be under way, however many threads there are. */
  get mostParts(): number {
    return this.blocks === undefined ? MOST_UNCOMPRESSED_PARTS : Infinity;
  }

  /** Starts a job at once, and writes its output after that of all earlier jobs. */
  async run(job: Job, start: (job: Job) => Promise<JobResult>): Promise<JobResult> {
    const output = this.#buffers.take(MAX_EXPANSION * cover(job.items, 0, blockSizeInJobs(this.blocks)).length);
    const passed = Promise.all([start({ ...job, output }), this.#last]).then(async ([result]) => {
      await this.#write(piecesIn(output, result));
      this.#buffers.release(output);
      return result;
    });
    this.#last = passed;
    return await passed;
  }

  /** Writes the last block. Called once all jobs have ended. */
  async finish(): Promise<void> {
    await this.#writeJoined(this.#joiner?.flush(true) ?? []);
    await this.#writeCompressed(0);
  }

  close(): void {
    this.#encoder?.close?.();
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
      if (piece.isBlock && this.#encoder === undefined) await this.#compressOnThread(piece);
      else {
        const bytes = piece.isBlock && this.#encoder ? this.#encoder.encode(piece.bytes) : piece.bytes;
        if (bytes.length > 0) await this.#target.write({ ...piece, bytes });
      }
    }
  }

  async #compressOnThread({ offset, bytes }: Piece): Promise<void> {
    if (this.compressors === undefined) throw new Error("a large block needs a job thread");
    const memory = this.#blockBuffers.take(MAX_EXPANSION * bytes.length);
    copyBytes(memory, bytes);
    const length = this.compressors.compress(memory);
    length.catch(() => undefined); // thrown when the block is written
    this.#compressing.push({ offset, memory, length });
    await this.#writeCompressed(this.compressors.threads);
  }

  /** @param left how many blocks may still be under way afterwards */
  async #writeCompressed(left: number): Promise<void> {
    for (const { offset, memory, length } of this.#compressing.splice(0, this.#compressing.length - left)) {
      const bytes = memory.subarray(0, await length);
      if (bytes.length > 0) await this.#target.write({ offset, bytes, isBlock: true });
      this.#blockBuffers.release(memory);
    }
  }
}

function piecesIn(output: Uint8Array, { pieces = [] }: JobResult): Piece[] {
  let at = 0;
  return pieces.map(([offset, length, isBlock]) => ({ offset, bytes: output.subarray(at, (at += length)), isBlock }));
}
