/**
 * A clock that only advances when the test says so.
 */
import type { Clock } from "../../../controller/kube/queue.ts";

export interface ManualClock extends Clock {
  /** Runs the timers that become due, in order. */
  advance(ms: number): void;
  /** Advances to the next timer, and returns the time skipped; undefined if there is none. */
  advanceToNext(): number | undefined;
}

export function manualClock(): ManualClock {
  let time = Date.now();
  const timers = new Set<{ readonly at: number; readonly run: () => void }>();
  const advance = (ms: number): void => {
    time += ms;
    const due = [...timers].filter(({ at }) => at <= time).sort((a, b) => a.at - b.at);
    for (const timer of due) if (timers.delete(timer)) timer.run();
  };
  return {
    now: () => time,
    after: (ms, run) => {
      const timer = { at: time + ms, run };
      timers.add(timer);
      return () => timers.delete(timer);
    },
    advance,
    advanceToNext: () => {
      if (timers.size === 0) return undefined;
      const ms = Math.min(...[...timers].map(({ at }) => at)) - time;
      advance(ms);
      return ms;
    },
  };
}
