/**
 * Skips long runs of zeros in a deflate stream. They compress to repeating input: one match over and over, or whole blocks.
 *
 * An inflater is deterministic. If a piece of input yields only zeros and leaves the inflater in the very state in which it
 * found it (tables, history and buffered bits), then a copy of that piece will do the same. So the copies that follow need
 * only be counted, and the CRC advanced. The search for a period merely chooses the piece, and proves nothing.
 */
import { alignUp, copyBytes, isZero, KIB } from "../../helpers/bytes.ts";
import type { Inflater, InspectableInflater } from "../backends.ts";
import type { InputWindow } from "../input-window.ts";
import { crc32OfZeros } from "./crc-of-zeros.ts";

/** Input that is searched for a period. pgzip's is 1 KiB, and libdeflate's up to 3 KiB. */
const LOOKAHEAD = 12 * KIB;

/** The least length of a piece doubles after every few trials that skip nothing, which bounds the cost of searching. */
const FIRST_PIECE = 64;
const LAST_PIECE = 2 * KIB;
const TRIALS_PER_LENGTH = 3;

/** Trials start after this much output in one call, and go on while zeros are compressed at least this well. */
const MIN_RUN = 64 * KIB;
const MIN_RATIO = 16;

/** Trials have a buffer of their own, since the inflater's state depends on where its output was cut. */
const OUTPUT_LENGTH = 256 * KIB;

interface Trial {
  readonly piece: Buffer;
  /** Bytes of the piece that the inflater has not taken yet. */
  left: number;
  zeros: number;
  isProven: boolean;
}

export class ZeroSkippingInflater implements Inflater {
  readonly #inflater: InspectableInflater;
  #output: Uint8Array | undefined;
  #isInRun = false;
  #trialsSinceSkip = 0;
  #trial: Trial | undefined;
  /** Output that has not been returned yet. */
  #zeros = 0;
  #data: Uint8Array = new Uint8Array(0);

  constructor(inflater: InspectableInflater) {
    this.#inflater = inflater;
  }

  get done(): boolean {
    return this.#inflater.done && this.#zeros === 0 && this.#data.length === 0;
  }

  get crc(): number {
    return this.#inflater.crc;
  }

  begin(): void {
    this.#inflater.begin();
    this.#leaveRun();
  }

  run(window: InputWindow, into: Uint8Array): number {
    for (;;) {
      if (this.#zeros > 0) return -this.#takeZeros(into.length);
      if (this.#data.length > 0) return this.#takeData(into);
      if (this.#inflater.done) return 0;
      if (!this.#isInRun) return this.#inflate(window, into);
      if (window.length < LOOKAHEAD && !window.ended) return 0;
      const trial = (this.#trial ??= this.#beginTrial(window));
      if (trial.isProven) this.#skipCopies(window, trial);
      else this.#continueTrial(window, trial);
    }
  }

  close(): void {
    this.#inflater.close();
  }

  #inflate(window: InputWindow, into: Uint8Array): number {
    const { start } = window;
    const count = this.#inflater.run(window, into);
    this.#isInRun =
      count >= Math.max(MIN_RUN, (window.start - start) * MIN_RATIO) && isZero(into, count - MIN_RUN, count);
    return count;
  }

  #beginTrial(window: InputWindow): Trial {
    const ahead = window.bytes().subarray(0, LOOKAHEAD);
    const min = Math.min(LAST_PIECE, FIRST_PIECE * 2 ** Math.floor(this.#trialsSinceSkip++ / TRIALS_PER_LENGTH));
    const piece = Buffer.from(ahead.subarray(0, bestPeriod(ahead, min)));
    this.#inflater.mark();
    return { piece, left: piece.length, zeros: 0, isProven: false };
  }

  #continueTrial(window: InputWindow, trial: Trial): void {
    const output = (this.#output ??= new Uint8Array(OUTPUT_LENGTH));
    const { start } = window;
    const count = this.#inflater.run(window, output, trial.left);
    trial.left -= window.start - start;
    if (!isZero(output, 0, count)) {
      this.#data = output.subarray(0, count);
      return this.#leaveRun();
    }
    this.#zeros = count;
    trial.zeros += count;
    if (count === output.length) return;
    if (trial.left > 0 || trial.zeros <= trial.piece.length * MIN_RATIO) this.#leaveRun();
    else if (this.#inflater.isAtMark()) trial.isProven = true;
    else this.#trial = undefined;
  }

  #skipCopies(window: InputWindow, { piece, zeros }: Trial): void {
    const { length } = piece;
    while (window.length >= length && piece.compare(window.buffer, window.start, window.start + length) === 0) {
      window.consume(length);
      this.#zeros += zeros;
      this.#trialsSinceSkip = 0;
    }
    if (this.#zeros === 0) this.#trial = undefined;
    else this.#inflater.crc = crc32OfZeros(this.#zeros, this.#inflater.crc);
  }

  #leaveRun(): void {
    this.#isInRun = false;
    this.#trialsSinceSkip = 0;
    this.#trial = undefined;
  }

  #takeZeros(limit: number): number {
    const count = Math.min(this.#zeros, limit);
    this.#zeros -= count;
    return count;
  }

  #takeData(into: Uint8Array): number {
    const part = this.#data.subarray(0, into.length);
    copyBytes(into, part);
    this.#data = this.#data.subarray(part.length);
    return part.length;
  }
}

/** The failure function of Knuth, Morris and Pratt: a prefix's length, less its entry here, is its shortest period. */
const borders = new Uint16Array(LOOKAHEAD + 1);

/** The period of a prefix of `bytes` that leaves the most to skip after two trials, as a multiple of at least `min` bytes. */
function bestPeriod(bytes: Uint8Array, min: number): number {
  let [best, bestGain] = [min, 0];
  for (let length = 2, border = 0; length <= bytes.length; length++) {
    const byte = bytes[length - 1];
    while (border > 0 && bytes[border] !== byte) border = borders[border] ?? 0;
    if (bytes[border] === byte) border++;
    borders[length] = border;
    const period = length - border;
    // A longer prefix never has a shorter period.
    if (bytes.length - 2 * period <= bestGain) break;
    if (length - 2 * period > bestGain) {
      best = period;
      bestGain = length - 2 * period;
    }
  }
  return alignUp(min, best);
}
