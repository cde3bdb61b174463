/**
 * Starts reads in order, a few at a time. A read that libuv has queued cannot be cancelled, and thousands of them would
 * delay an interrupt for minutes on slow storage.
 */
import { interruptionPoint } from "../system/event-loop-yielder.ts";

export class ReadQueue {
  readonly #yieldTurn: () => Promise<void>;
  /** The last read of each lane. A lane runs its reads one after the other. */
  readonly #lanes: Promise<void>[];
  #added = 0;
  #failure: { readonly error: unknown } | undefined;

  constructor(lanes: number, signal: AbortSignal | undefined) {
    this.#lanes = Array.from({ length: lanes }, () => Promise.resolve());
    this.#yieldTurn = interruptionPoint(signal);
  }

  /**
   * Settles only once none of these reads is pending, so that their buffer and file may then be released.
   * @throws the first error of any read; Interrupted
   */
  async run<Range>(ranges: readonly Range[], read: (range: Range) => Promise<void>): Promise<void> {
    const waiting = ranges.values();
    const work = async (earlier: Promise<void> | undefined): Promise<void> => {
      await earlier;
      for (const range of waiting) {
        await this.#yieldTurn();
        if (this.#failure !== undefined) return;
        await read(range);
      }
    };
    const lanes = this.#lanes;
    await Promise.all(
      Array.from({ length: Math.min(ranges.length, lanes.length) }, () => {
        const lane = this.#added++ % lanes.length;
        return (lanes[lane] = work(lanes[lane]).catch((error: unknown) => this.fail(error)));
      }),
    );
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Starts no further read. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }
}
