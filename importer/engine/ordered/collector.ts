/**
 * Takes the place of a job's writer, if the target needs its data in the order of the jobs. It compresses the data if the format
 * does, and leaves it in shared memory for the main thread.
 */
import { performance } from "node:perf_hooks";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { copyBytes, isZero, KIB } from "../../../formats/helpers/bytes.ts";
import type { BlockEncoder } from "../../../formats/output/output-format.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import type { BlockSpec, Piece } from "../../targets/target.ts";
import { BlockJoiner } from "./block-joiner.ts";

export interface Blocks extends BlockSpec {
  /** The jobs and their rows come in disk order. */
  readonly isAscending: boolean;
}

/** A piece whose bytes follow those of the previous piece in the job's output. */
export type CollectedPiece = readonly [offset: number, length: number, isBlock: boolean];

const NOTHING = new Uint8Array(0);
const MAX_BLOCK_IN_JOBS = 64 * KIB;

/** A block of zeros becomes empty. @param onEncoded gets the milliseconds that each block took */
export function openBlockEncoder(
  { format, compression }: BlockSpec,
  libraries: DecoderChoice,
  onEncoded?: (ms: number) => void,
): Required<BlockEncoder> {
  const encoder = outputFormats[format]?.compression?.openEncoder(compression, libraries);
  if (encoder === undefined) throw new Error("the output format is not compressed");
  return {
    encode(block) {
      if (isZero(block)) return NOTHING;
      const started = performance.now();
      const encoded = encoder.encode(block);
      onEncoded?.(performance.now() - started);
      return encoded;
    },
    close: () => encoder.close?.(),
  };
}

/** Undefined unless jobs compress whole blocks. Few jobs would hold all of a large block, so the main thread joins those. */
export function blockSizeInJobs(blocks: BlockSpec | undefined): number | undefined {
  return blocks !== undefined && blocks.size <= MAX_BLOCK_IN_JOBS ? blocks.size : undefined;
}

export class Collector {
  readonly #joiner: BlockJoiner | undefined;
  readonly #encoder: BlockEncoder | undefined;
  #output: Uint8Array = NOTHING;
  #pieces: CollectedPiece[] = [];
  #filled = 0;

  constructor(blocks: Blocks | undefined, encoder: BlockEncoder | undefined) {
    const size = blockSizeInJobs(blocks);
    this.#joiner = size === undefined ? undefined : new BlockJoiner(size, blocks?.isAscending === true);
    this.#encoder = encoder;
  }

  begin(output: Uint8Array): this {
    [this.#output, this.#pieces, this.#filled] = [output, [], 0];
    this.#joiner?.beginJob();
    return this;
  }

  write(bytes: Uint8Array, offset: number): void {
    this.#keep(this.#joiner?.add(bytes, offset) ?? [{ offset, bytes, isBlock: false }]);
  }

  finish(): CollectedPiece[] {
    this.#keep(this.#joiner?.flush(false) ?? []);
    return this.#pieces;
  }

  #keep(pieces: Iterable<Piece>): void {
    for (const { offset, bytes, isBlock } of pieces) {
      const kept = isBlock && this.#encoder ? this.#encoder.encode(bytes) : bytes;
      copyBytes(this.#output, kept, this.#filled);
      this.#filled += kept.length;
      this.#pieces.push([offset, kept.length, isBlock]);
    }
  }
}
