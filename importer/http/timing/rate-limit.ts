/**
 * A download rate limit shared by all connections. After each read, a connection reserves the time that its bytes take
 * at the limit, and waits until that reservation ends.
 */
import type { Throttle } from "../response/body-reader.ts";
import type { Clock } from "./clock.ts";

/**
 * How much unused time a reader may make up for with a burst. Without this, every slightly late timer would lower the
 * rate.
 */
const CREDIT_MS = 100;

/**
 * One read takes at most an eighth of a second's worth of bytes. With a low rate limit, a large read would be followed
 * by a pause of minutes.
 */
const PIECES_PER_SECOND = 8;

export class RateLimit {
  /** Bytes that one read should take at most. */
  readonly pieceLength: number;
  readonly #bytesPerSecond: number;
  #reservedUntilMs = 0;

  /** @param bytesPerSecond at least 1 */
  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
    this.pieceLength = Math.max(1, Math.floor(bytesPerSecond / PIECES_PER_SECOND));
  }

  throttle(clock: Clock): Throttle {
    return {
      pieceLength: this.pieceLength,
      taken: (bytes, signal) => clock.delay(this.reserve(bytes, Number(clock.ticks()) / 1e6), signal),
    };
  }

  /** @returns the milliseconds to wait before delivering the bytes */
  reserve(bytes: number, nowMs: number): number {
    this.#reservedUntilMs = Math.max(this.#reservedUntilMs, nowMs - CREDIT_MS) + (bytes * 1000) / this.#bytesPerSecond;
    return Math.max(0, this.#reservedUntilMs - nowMs);
  }
}
