/**
 * Passes what the threads have collected on to the target, in the order in which the jobs were submitted. The result therefore
 * depends neither on the number of threads nor on their speed.
 */
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import type { OrderedWrites, Piece } from "../../targets/target.ts";
import { JobBuffers } from "../jobs/job-buffers.ts";
import type { Job, JobResult } from "../jobs/job.ts";
import { BlockJoiner } from "./block-joiner.ts";
import { openBlockEncoder, type Blocks } from "./collector.ts";
import { cover } from "./split-job.ts";

/** Uncompressed parts are long, so only this many may wait. */
const MOST_UNCOMPRESSED_PARTS = 8;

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
    return this.blocks === undefined ? MOST_UNCOMPRESSED_PARTS : Infinity;
  }

  /** Starts a job at once, and writes its output after that of all earlier jobs. */
  async run(job: Job, start: (job: Job) => Promise<JobResult>): Promise<JobResult> {
    const output = this.#buffers.take(MAX_EXPANSION * cover(job.items, 0, this.blocks?.size).length);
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
      const bytes = piece.isBlock && this.#encoder ? this.#encoder.encode(piece.bytes) : piece.bytes;
      if (bytes.length > 0) await this.#target.write({ ...piece, bytes });
    }
  }
}

function piecesIn(output: Uint8Array, { pieces = [] }: JobResult): Piece[] {
  let at = 0;
  return pieces.map(([offset, length, isBlock]) => ({ offset, bytes: output.subarray(at, (at += length)), isBlock }));
}
