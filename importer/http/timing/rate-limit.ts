/**
 * The rate limit of a call, shared by all its connections and local files. Each read reserves the time that its bytes take
 * at the limit, and waits until that reservation ends.
 */
import { setMaxListeners } from "node:events";
import type { Pace } from "../../io/random-access.ts";
import type { Throttle } from "../response/body-reader.ts";
import { sleep, type Clock } from "./clock.ts";

/**
 * How much unused time a burst may make up for. Without this, every slightly late timer would lower the
 * rate.
 */
const CREDIT_MS = 100;

/**
 * One read takes at most an eighth of a second's worth of bytes. With a low rate limit, a large read would be followed
 * by a pause of minutes.
 */
const PIECES_PER_SECOND = 8;

/** A reader that gets this share of the limit is held back by nothing else. */
const REACHED = 0.9;

/** The end of the reserved time, once `ms` more are reserved. */
function extendReservation(untilMs: number, ms: number, nowMs: number): number {
  return Math.max(untilMs, nowMs - CREDIT_MS) + ms;
}

export class RateLimit {
  /** Bytes that one read should take at most. */
  readonly pieceLength: number;
  readonly bytesPerSecond: number;
  #firstMs: number | undefined;
  #totalMs = 0;
  #reservedUntilMs = 0;

  /** @param bytesPerSecond at least 1 */
  constructor(bytesPerSecond: number) {
    this.bytesPerSecond = bytesPerSecond;
    this.pieceLength = Math.max(1, Math.floor(bytesPerSecond / PIECES_PER_SECOND));
  }

  throttle(clock: Clock): Throttle {
    return {
      pieceLength: this.pieceLength,
      taken: (bytes, signal) => this.#wait(bytes, clock, signal),
    };
  }

  /** For local sources. */
  pace(clock: Clock, signal: AbortSignal): Pace {
    setMaxListeners(0, signal); // each pending read waits on it
    return {
      pieceLength: this.pieceLength,
      take: (bytes) => this.#wait(bytes, clock, signal),
    };
  }

  /** For how long the limit has set the speed; 0 if the reads were slower anyway. */
  get limitingMs(): number {
    return this.#totalMs >= REACHED * (this.#reservedUntilMs - (this.#firstMs ?? 0)) ? this.#totalMs : 0;
  }

  /** @returns the milliseconds to wait before delivering the bytes */
  reserve(bytes: number, nowMs: number): number {
    const ms = (bytes * 1000) / this.bytesPerSecond;
    this.#firstMs ??= nowMs;
    this.#totalMs += ms;
    this.#reservedUntilMs = extendReservation(this.#reservedUntilMs, ms, nowMs);
    return Math.max(0, this.#reservedUntilMs - nowMs);
  }

  async #wait(bytes: number, clock: Clock, signal: AbortSignal): Promise<void> {
    const ms = this.reserve(bytes, Number(clock.ticks()) / 1e6);
    // A timer takes at least a millisecond, which would slow down thousands of small reads. The debt stays reserved.
    if (ms >= 1) await sleep(ms, clock, signal);
  }
}
