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

/** A heartbeat's fields: the number of pending writes, when one last finished or the wait for one began, and the pauses that have ended. */
const [PENDING, LAST_BEAT, ALL_PAUSES, LONGEST_PAUSE] = [0, 1, 2, 3];

/** Records progress from any thread, which ends the current pause. */
export function beat(heartbeat: Float64Array | undefined): void {
  if (heartbeat === undefined) return;
  const ms = pauseOf(heartbeat);
  heartbeat[LAST_BEAT] = now();
  if (ms === 0) return;
  heartbeat[ALL_PAUSES] = (heartbeat[ALL_PAUSES] as number) + ms;
  heartbeat[LONGEST_PAUSE] = Math.max(heartbeat[LONGEST_PAUSE] as number, ms);
}

function pauseOf(heartbeat: Float64Array): number {
  if (heartbeat[PENDING] === 0) return 0;
  const ms = Math.round(now() - (heartbeat[LAST_BEAT] as number));
  return ms >= MIN_PAUSE_MS ? ms : 0;
}

function now(): number {
  return performance.timeOrigin + performance.now();
}

export class PendingWrites {
  readonly heartbeat = new Float64Array(new SharedArrayBuffer(4 * Float64Array.BYTES_PER_ELEMENT));
  readonly #changed = new ChangeSignal();
  readonly #ending = {
    [Symbol.dispose]: (): void => {
      beat(this.heartbeat);
      this.heartbeat[PENDING] = this.#count - 1;
      this.#changed.notify();
    },
  };

  async track<T>(write: Promise<T>): Promise<T> {
    using _ = this.begin();
    return await write;
  }

  /** A write is pending until the result is disposed of. Only the main thread counts them. */
  begin(): Disposable {
    const { heartbeat } = this;
    if (this.#count === 0) heartbeat[LAST_BEAT] = now();
    heartbeat[PENDING] = this.#count + 1;
    return this.#ending;
  }

  /** The length of the present pause, or 0. */
  get pauseMs(): number {
    return pauseOf(this.heartbeat);
  }

  get allPausesMs(): number {
    return (this.heartbeat[ALL_PAUSES] as number) + this.pauseMs;
  }

  get longestPauseMs(): number {
    return Math.max(this.heartbeat[LONGEST_PAUSE] as number, this.pauseMs);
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

  get #count(): number {
    return this.heartbeat[PENDING] as number;
  }
}
