/**
 * The segments of a bzip2 file in order. The blocks after the current one are already being decoded on other threads.
 */
import type { ByteStream } from "../../helpers/byte-stream.ts";
import { isZero, MIB } from "../../helpers/bytes.ts";
import { reserveMemory, type Reservation } from "../budget.ts";
import type { DecodeOptions } from "../codec.ts";
import { closedStream, corruptData, missingLibrary, truncatedData } from "../errors.ts";
import type { BytesOrZeros } from "../generated-stream.ts";
import { openLibbz2, type Bz2Decoder, type Libbz2 } from "../system/libbz2.ts";
import { asStream, BLOCK_MARKER, joinSegments, splitAtMarkers, type Segment } from "./segments.ts";
import { ZeroBlocks } from "./zero-blocks.ts";

/** Output that a block may have ready. Runs of equal bytes can make it longer; the rest is then decoded in its turn. */
const OUTPUT_LENGTH = 4 * MIB;
/** A block's output, libbz2's tables of 3.6 MB, and two copies of the input. */
const BLOCK_MEMORY = OUTPUT_LENGTH + 6 * MIB;
/** Per block. Random data has one false marker in 17 TB. */
const MAX_FALSE_MARKERS = 8;

interface Entry {
  readonly segment: Segment;
  readonly decoder?: Bz2Decoder;
  readonly output?: Uint8Array;
  readonly produced?: Promise<number>;
}

export class BlockQueue {
  readonly #segments: AsyncGenerator<Segment, undefined>;
  readonly #library: Libbz2 | undefined;
  readonly #reservation: Reservation | undefined;
  readonly #capacity: number;
  /** The first is the current one. */
  readonly #entries: Entry[] = [];
  readonly #freeOutputs: Uint8Array[] = [];
  readonly #zeroBlocks = new ZeroBlocks();
  #isClosed = false;

  constructor(input: ByteStream, options: DecodeOptions) {
    this.#segments = splitAtMarkers(input);
    this.#library = options.decoders === "auto" ? openLibbz2() : undefined;
    // One more than threads keeps them busy while the current block is consumed.
    this.#reservation = reserveMemory(options, 2 * BLOCK_MEMORY, (options.threads + 1) * BLOCK_MEMORY);
    this.#capacity = Math.floor((this.#reservation?.bytes ?? BLOCK_MEMORY) / BLOCK_MEMORY);
  }

  /** Advances to the next segment. @throws FormatError if there is none */
  async next(): Promise<Segment> {
    if (this.#library === undefined) throw missingLibrary("bzip2", "libbz2-1.0");
    await this.#dropCurrent();
    while (this.#entries.length < this.#capacity) {
      const { value: segment } = await this.#segments.next();
      if (segment === undefined) break;
      this.#entries.push(this.#start(segment));
    }
    const [current] = this.#entries;
    if (current === undefined) throw truncatedData("bzip2");
    return current.segment;
  }

  /** The output of the current segment, a block. Each piece is valid until the next is requested. */
  async *decode(): AsyncGenerator<BytesOrZeros> {
    for (let joins = 0; joins <= MAX_FALSE_MARKERS; joins++) {
      const { segment, decoder, output, produced } = this.#entries[0] as Required<Entry>;
      const zeros = this.#zeroBlocks.lengthOf(segment);
      if (zeros !== undefined) {
        yield zeros;
        return;
      }
      let [length, areZeros] = [0, true];
      for (let count = await produced; count > 0; count = count < output.length ? 0 : await decoder.read(output)) {
        length += count;
        areZeros &&= isZero(output, 0, count);
        yield areZeros ? count : output.subarray(0, count);
      }
      if (length > 0) {
        if (areZeros) this.#zeroBlocks.add(segment, length);
        return;
      }
      // No output: the block continues past the marker that ends this segment.
      const joined = joinSegments(segment, await this.next());
      await this.#dropCurrent();
      this.#entries.unshift(this.#start(joined));
    }
    throw corruptData("bzip2", `a block contains more than ${MAX_FALSE_MARKERS} block markers`);
  }

  close(): void {
    this.#isClosed = true;
    this.#reservation?.release();
    for (const { decoder } of this.#entries) void decoder?.close();
  }

  #start(segment: Segment): Entry {
    this.#assertOpen();
    if (segment.marker !== BLOCK_MARKER || this.#library === undefined) return { segment };
    if (this.#zeroBlocks.lengthOf(segment) !== undefined) return { segment };
    const decoder = this.#library.decoder(asStream(segment));
    const output = this.#freeOutputs.pop() ?? Buffer.allocUnsafeSlow(OUTPUT_LENGTH);
    const produced = decoder.read(output);
    // A failure counts only when the block's turn comes: its marker may be a false one.
    produced.catch(() => undefined);
    return { segment, decoder, output, produced };
  }

  async #dropCurrent(): Promise<void> {
    const { decoder, output } = this.#entries.shift() ?? {};
    await decoder?.close();
    if (output !== undefined) this.#freeOutputs.push(output);
    this.#assertOpen();
  }

  #assertOpen(): void {
    if (this.#isClosed) throw closedStream();
  }
}
