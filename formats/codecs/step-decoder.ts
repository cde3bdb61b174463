/**
 * Adapts libraries with a zlib-style step function (liblz4, raw liblzma, inflate9) to the Decoder interface.
 */
import type { Decoder } from "./decoding-stream.ts";
import { trailingData, truncatedData } from "./errors.ts";
import type { InputWindow } from "./input-window.ts";

export interface DecodeStep {
  readonly consumed: number;
  readonly produced: number;
  /** The compressed stream has ended and all its output is delivered. */
  readonly ended: boolean;
}

/** Decodes one compressed stream. */
export interface Stepper {
  /**
   * @param isLast no input follows `input`
   * @throws FormatError
   */
  step(input: Uint8Array, output: Uint8Array, isLast: boolean): DecodeStep;
  /** Called once. */
  close(): void;
}

/**
 * Starts the stream at the front of the window, or returns undefined for more input.
 * @param index the number of streams before it
 */
export type BeginStream = (window: InputWindow, index: number) => Stepper | undefined;

/** For formats without concatenation. */
export function singleStream(
  name: string,
  begin: (window: InputWindow) => Stepper | undefined,
  mayBePadded?: () => boolean,
): Decoder {
  const beginOnce: BeginStream = (window, index) => {
    if (index > 0) throw trailingData(name);
    return begin(window);
  };
  return new StepDecoder(name, beginOnce, mayBePadded);
}

export class StepDecoder implements Decoder {
  finished = false;
  readonly #name: string;
  readonly #begin: BeginStream;
  readonly #mayBePadded: () => boolean;
  #stepper: Stepper | undefined;
  #streams = 0;
  #isPadded = false;

  /** @param mayBePadded whether zeros may follow the stream that has just ended */
  constructor(name: string, begin: BeginStream, mayBePadded: () => boolean = () => false) {
    this.#mayBePadded = mayBePadded;
    this.#name = name;
    this.#begin = begin;
  }

  run(window: InputWindow, into: Uint8Array): number {
    for (;;) {
      if (this.#stepper === undefined && this.#streams > 0 && this.#mayBePadded()) this.#skipPadding(window);
      if (window.length > 0) this.#stepper ??= this.#begin(window, this.#streams);
      if (this.#stepper === undefined) break;
      const { consumed, produced, ended } = this.#stepper.step(window.bytes(), into, window.ended);
      window.consume(consumed);
      if (ended) {
        this.#streams += 1;
        this.close();
      }
      if (produced > 0) return produced;
      if (consumed === 0 && !ended) break;
    }
    if (!window.ended) return 0;
    if (this.#stepper !== undefined || window.length > 0 || this.#streams === 0) throw truncatedData(this.#name);
    this.finished = true;
    return 0;
  }

  close(): void {
    this.#stepper?.close();
    this.#stepper = undefined;
  }

  #skipPadding(window: InputWindow): void {
    if (window.consumeZeros() > 0) this.#isPadded = true;
    if (this.#isPadded && window.length > 0) throw trailingData(this.#name);
  }
}
