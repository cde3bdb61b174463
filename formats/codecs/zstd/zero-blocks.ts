/**
 * Finds the blocks of a frame that a decoder need not see, because they yield zeros and leave its state as it is.
 *
 * That state is the history, the entropy tables and the three most recent offsets. Once the whole history is zeros:
 * - An RLE block of zeros changes none of them.
 * - A block of one match copies zeros. If it states its tables and offset, instead of repeating earlier ones, it sets the same
 *   tables and pushes the same offset each time. So after three copies of it, a fourth changes nothing.
 * @see RFC 8878, 3.1.1.2, 3.1.1.3.2 and 3.1.1.5
 */
import { BLOCK_COMPRESSED, BLOCK_HEADER_LENGTH, BLOCK_RLE, readBlockHeader } from "./frame.ts";

const RECENT_OFFSETS = 3;

/** Symbol_Compression_Modes, for all three tables. libzstd writes the first, and Go's klauspost/compress the second. */
const PREDEFINED_MODES = 0;
const RLE_MODES = 0x54;

/** Offset codes 0 and 1 repeat a recent offset. These are their states in the predefined table. */
const REPEAT_STATES = new Set([0, 23]);
const LITERAL_STATE_BITS = 6;
const OFFSET_STATE_BITS = 5;

export class ZeroBlocks {
  readonly #historyLength: number;
  readonly #windowLength: number;
  /** The output ends with this many zeros. */
  #zeros = 0;
  /** The latest compressed block, if it is a single match. */
  #match: { readonly block: Buffer; readonly size: number; copies: number } | undefined;

  /** @param historyLength all that the decoder keeps, since libzstd also accepts matches from beyond the window */
  constructor(historyLength: number, windowLength: number) {
    this.#historyLength = historyLength;
    this.#windowLength = windowLength;
  }

  /** Called for each block that the decoder has accepted. @param block with its header */
  decoded(block: Uint8Array, size: number, isZeros: boolean): void {
    this.#zeros = isZeros ? this.#zeros + size : 0;
    if (readBlockHeader(block)?.type !== BLOCK_COMPRESSED) return;
    if (this.#match?.block.equals(block) === true) this.#match.copies++;
    else this.#match = isSingleMatch(block) ? { block: Buffer.from(block), size, copies: 1 } : undefined;
  }

  /** The stored and the decoded length of the block that `bytes` starts with, if it may be skipped. */
  skippable(bytes: Uint8Array): readonly [stored: number, size: number] | undefined {
    const header = this.#zeros < this.#historyLength ? undefined : readBlockHeader(bytes);
    if (header === undefined || header.isLast || header.size > this.#windowLength) return undefined;
    const stored = BLOCK_HEADER_LENGTH + header.storedLength;
    if (header.type === BLOCK_RLE) return bytes[BLOCK_HEADER_LENGTH] === 0 ? [stored, header.size] : undefined;
    if (this.#match === undefined || this.#match.copies < RECENT_OFFSETS) return undefined;
    return this.#match.block.equals(bytes.subarray(0, stored)) ? [stored, this.#match.size] : undefined;
  }
}

/** No literals, and one sequence that states its tables and its offset. */
function isSingleMatch(block: Uint8Array): boolean {
  const [literals, sequences, modes, , offsetCode = 0] = block.subarray(BLOCK_HEADER_LENGTH);
  if (literals !== 0 || sequences !== 1) return false;
  if (modes === RLE_MODES) return offsetCode > 1;
  // The bitstream is read from its end: a marker bit, and then the states of the literal length and the offset.
  const [low = 0, middle = 0, high = 0] = block.subarray(BLOCK_HEADER_LENGTH + 3).subarray(-3);
  const bits = (high << 16) | (middle << 8) | low;
  const offsetState = (bits << (Math.clz32(bits) + 1 + LITERAL_STATE_BITS)) >>> (32 - OFFSET_STATE_BITS);
  return modes === PREDEFINED_MODES && high !== 0 && !REPEAT_STATES.has(offsetState);
}
