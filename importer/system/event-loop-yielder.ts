/**
 * Lets timers and signals run during loops that never wait, such as over buffered data or empty tables.
 */
import { performance } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { throwIfInterrupted } from "./or-interrupted.ts";

/** The longest time that the event loop is blocked. */
const MAX_BLOCKING_MS = 50;

export class EventLoopYielder {
  #last = performance.now();

  /** Returns a promise to await if it is time to yield, else undefined. */
  due(): Promise<void> | undefined {
    return performance.now() - this.#last < MAX_BLOCKING_MS ? undefined : this.#take();
  }

  async #take(): Promise<void> {
    await nextTurn();
    this.#last = performance.now();
  }
}

/** Lets a long synchronous iteration be cancelled and share the event loop. @throws Interrupted */
export async function* interruptible<T>(items: Iterable<T> | AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
  const yieldTurn = interruptionPoint(signal);
  throwIfInterrupted(signal);
  for await (const item of items) {
    yield item;
    await yieldTurn();
  }
}

/** Returns a function for a long loop to await, which shares the event loop and throws Interrupted after the signal. */
export function interruptionPoint(signal: AbortSignal | undefined): () => Promise<void> {
  const yielder = new EventLoopYielder();
  return async () => {
    await yielder.due();
    throwIfInterrupted(signal);
  };
}
