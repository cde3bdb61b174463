/**
 * How many extra connections a download may have, judging by how the server has answered the earlier ones.
 */
import type { SourceError } from "../errors.ts";
import type { Clock } from "../http/timing/clock.ts";
import { backoffMs, isSlowDown } from "../http/timing/retry-delay.ts";

/** How long the limit stays lowered after an extra connection has failed. */
const BACKOFF = { firstMs: 4000, factor: 2, maxMs: 64_000 };

/**
 * How long it stays lowered after a 429 or 503, at least: long enough that refusals do not add up to a ban, but finite,
 * so that one 503 does not slow down a download of hours.
 */
const SLOW_DOWN_MS = 600_000;

/**
 * How many connections may be opened beyond the most that the server has served at once. A server with a limit
 * therefore refuses no more than these, and some ban a client for a few more.
 */
const MAX_UNPROVEN = 3;

export class ConnectionLimit {
  /** Why the last extra connection failed. */
  refusal: SourceError | undefined;
  readonly #clock: Clock;
  #mostServed = 0;
  #backoffs = 0;
  #lowered = { limit: Infinity, untilMs: 0 };
  /** From the first Retry-After to the end of the last. While it `isTotal`, no extra connection sends a request. */
  #pause = { sinceMs: 0, untilMs: 0, isTotal: false };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get nowMs(): number {
    return Number(this.#clock.ticks()) / 1e6;
  }

  get allowed(): number {
    if (this.isPaused && this.#pause.isTotal) return 0;
    return Math.min(this.#mostServed + MAX_UNPROVEN, this.#isLowered ? this.#lowered.limit : Infinity);
  }

  /** Whether a Retry-After has yet to pass. */
  get isPaused(): boolean {
    return this.nowMs < this.#pause.untilMs;
  }

  /** @param count the extra connections that are receiving a response */
  noteServed(count: number): void {
    this.#mostServed = Math.max(this.#mostServed, count);
  }

  /**
   * @param others the extra connections that remain
   * @param sentMs when the failed request was sent
   */
  noteFailure(error: SourceError, others: number, sentMs: number): void {
    const { nowMs } = this;
    const { retryAfterMs = 0 } = error.context;
    const { limit, untilMs } = this.#isLowered
      ? this.#lowered
      : { limit: Infinity, untilMs: nowMs + backoffMs(BACKOFF, ++this.#backoffs) };
    const leastMs = Math.max(retryAfterMs, isSlowDown(error) ? SLOW_DOWN_MS : 0);
    this.#lowered = { limit: Math.min(limit, others), untilMs: Math.max(untilMs, nowMs + leastMs) };
    this.refusal = error;
    if (retryAfterMs === 0) return;
    const pause = this.isPaused ? this.#pause : { sinceMs: nowMs, untilMs: 0, isTotal: false };
    // A server that also refuses a request within the lowered limit counts requests, not connections.
    const isTotal = pause.isTotal || sentMs > pause.sinceMs;
    this.#pause = { ...pause, untilMs: Math.max(pause.untilMs, nowMs + retryAfterMs), isTotal };
  }

  /** Allows extra connections again, unless a Retry-After has yet to pass. */
  reset(): void {
    if (this.isPaused) return;
    this.refusal = undefined;
    this.#lowered = { limit: Infinity, untilMs: 0 };
  }

  get #isLowered(): boolean {
    return this.nowMs < this.#lowered.untilMs;
  }
}
