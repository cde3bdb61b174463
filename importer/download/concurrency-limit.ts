/**
 * Limits concurrent requests once the server pushes back. Many servers allow four or ten connections per address and
 * answer further ones with 429 or 503, so retrying without a limit would not help.
 */

/** Whether the status means that the server is overloaded. */
export function isRefusal(status: unknown): boolean {
  return status === 429 || status === 503;
}

/** After this many consecutive successes the limit grows by one. */
const SUCCESSES_TO_WIDEN = 16;

export class ConcurrencyLimit {
  #most = Infinity;
  #busy = 0;
  #successes = 0;
  readonly #waiting: (() => void)[] = [];

  get isAlone(): boolean {
    return this.#busy <= 1;
  }

  /** Call after the server accepted a request. */
  widen(): void {
    this.#successes += 1;
    if (this.#successes % SUCCESSES_TO_WIDEN !== 0) return;
    this.#most += 1;
    this.#waiting.shift()?.();
  }

  /** Runs `work` when a slot is free. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    while (this.#busy >= this.#most) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#busy += 1;
    try {
      return await work();
    } finally {
      this.#busy -= 1;
      this.#waiting.shift()?.();
    }
  }

  /**
   * Call after the server refused a request: lowers the limit to half the active requests. Refusals are ignored while
   * more requests are active than the limit, because those predate the last reduction.
   * @returns false if even a single request was refused
   */
  narrow(): boolean {
    this.#successes = 0;
    if (this.#busy > this.#most) return true;
    if (this.#busy <= 1) return false;
    this.#most = Math.floor(this.#busy / 2);
    return true;
  }
}
