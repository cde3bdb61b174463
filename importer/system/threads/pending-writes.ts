/**
 * Tracks an import's unfinished writes and flushes, to tell when its storage has paused, and when nothing more can arrive.
 */
import { performance } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ChangeSignal } from "../change-signal.ts";

/** A shorter time without a finished write is ordinary latency. */
const MIN_PAUSE_MS = 1000;
export const REPORTED_PAUSE_MS = 30_000;
const POLL_MS = 100;

/** Shows, from any thread, that a long job is getting on. */
export function beat(heartbeat: Float64Array | undefined): void {
  if (heartbeat !== undefined) heartbeat[0] = performance.timeOrigin + performance.now();
}

export class PendingWrites {
  /** When a write last finished, or the wait for one began. */
  readonly heartbeat = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  readonly #changed = new ChangeSignal();
  #count = 0;
  #earlierPausesMs = 0;
  #longestPauseMs = 0;

  async track<T>(write: Promise<T>): Promise<T> {
    if (this.#count++ === 0) beat(this.heartbeat);
    try {
      return await write;
    } finally {
      this.#earlierPausesMs += this.pauseMs;
      this.#longestPauseMs = this.longestPauseMs;
      beat(this.heartbeat);
      this.#count--;
      this.#changed.notify();
    }
  }

  /** The length of the present pause, or 0. */
  get pauseMs(): number {
    const ms =
      this.#count === 0 ? 0 : Math.round(performance.timeOrigin + performance.now() - (this.heartbeat[0] as number));
    return ms < MIN_PAUSE_MS ? 0 : ms;
  }

  get allPausesMs(): number {
    return this.#earlierPausesMs + this.pauseMs;
  }

  get longestPauseMs(): number {
    return Math.max(this.#longestPauseMs, this.pauseMs);
  }

  /** What a long pause adds to the import's progress. */
  get progress(): { readonly waitingFor?: string } {
    const { pauseMs } = this;
    return pauseMs < REPORTED_PAUSE_MS ? {} : { waitingFor: `the target for ${Math.floor(pauseMs / 1000)} s` };
  }

  /** Calls `listener` once, as soon as there is a pause while `isWanted` holds. */
  onPause(isWanted: () => boolean, listener: () => void): Disposable {
    const timer = setInterval(() => {
      if (this.pauseMs === 0 || !isWanted()) return;
      clearInterval(timer);
      listener();
    }, POLL_MS);
    return timer.unref();
  }

  /** Waits for all writes, however long they take, and for those that directly follow them. */
  async settled(): Promise<void> {
    while (this.#count > 0) {
      await this.#changed.next();
      await nextTurn();
    }
  }
}
