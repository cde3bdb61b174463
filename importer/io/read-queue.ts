/**
 * Starts reads in order, a few at a time. A read that libuv has queued cannot be cancelled, and thousands of them would
 * delay an interrupt for minutes on slow storage.
 */
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";

export class ReadQueue {
  readonly #yielder = new EventLoopYielder();
  readonly #signal: AbortSignal | undefined;
  /** The last read of each lane. A lane runs its reads one after the other. */
  readonly #lanes: Promise<void>[];
  #added = 0;
  #failure: { readonly error: unknown } | undefined;

  constructor(lanes: number, signal: AbortSignal | undefined) {
    this.#lanes = Array.from({ length: lanes }, () => Promise.resolve());
    this.#signal = signal;
  }

  /**
   * Settles only once none of these reads is pending, so that their buffer and file may then be released.
   * @throws the first error of any read; Interrupted
   */
  async run<Range>(ranges: readonly Range[], read: (range: Range) => Promise<void>): Promise<void> {
    const waiting = ranges.values();
    const work = async (earlier: Promise<void> | undefined): Promise<void> => {
      await earlier;
      try {
        for (const range of waiting) {
          const turn = this.#yielder.due();
          if (turn !== undefined) await turn;
          throwIfInterrupted(this.#signal);
          if (this.#failure !== undefined) return;
          await read(range);
        }
      } catch (error) {
        this.fail(error);
      }
    };
    const lanes = this.#lanes;
    const working: Promise<void>[] = [];
    while (working.length < Math.min(ranges.length, lanes.length)) {
      const lane = this.#added++ % lanes.length;
      working.push((lanes[lane] = work(lanes[lane])));
    }
    for (const one of working) await one;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Starts no further read. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }
}
