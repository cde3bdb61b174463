/**
 * An idle timeout for a request. It runs only while a read is waiting, so slow transfers are not affected.
 */

export class StallWatch {
  readonly #controller = new AbortController();
  readonly #limitMs: number;
  #timer: NodeJS.Timeout | undefined;
  #stalled = false;
  #detach: () => void;

  /** @param outer the caller's signal, which also aborts the request */
  constructor(limitMs: number, outer: AbortSignal | undefined) {
    this.#limitMs = limitMs;
    const abort = () => this.abort();
    outer?.addEventListener("abort", abort, { once: true });
    this.#detach = () => outer?.removeEventListener("abort", abort);
    if (outer?.aborted === true) abort();
  }

  /** This signal aborts when the timeout expires, when `abort()` is called, or when the outer signal aborts. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get stalled(): boolean {
    return this.#stalled;
  }

  get limitMs(): number {
    return this.#limitMs;
  }

  /** Starts the timer when a read begins to wait. */
  start(): void {
    this.stop();
    this.#timer = setTimeout(() => {
      this.#stalled = true;
      this.abort();
    }, this.#limitMs);
  }

  /** Stops the timer when data arrives or the read ends. */
  stop(): void {
    clearTimeout(this.#timer);
  }

  /** Ends the request, whether or not it succeeded. */
  abort(): void {
    this.stop();
    this.#detach();
    this.#controller.abort();
  }
}
