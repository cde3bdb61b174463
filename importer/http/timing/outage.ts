/**
 * How long a transfer waits for an unavailable server.
 */
import { MAX_ATTEMPTS } from "./retry-delay.ts";
import type { Wait } from "../../waits.ts";

export const DEFAULT_OUTAGE_SECONDS = 300;

/** A Retry-After up to this length is waited for even under a shorter limit. */
const MIN_PAUSE_LIMIT_MS = 60_000;

/** A shorter pause or wait is not shown. */
export const MIN_SHOWN_SECONDS = 3;

/** A wait that a server asked for with Retry-After. */
export interface ServerPause {
  readonly status: number;
  readonly seconds: number;
}

export interface OutagePolicy {
  readonly limitMs: number;
  /** Whether the limit also applies before any data has arrived, when a failure is more likely a wrong address. */
  readonly coversStart?: boolean;
  /** The number of requests that are currently being retried. */
  waiting: number;
  /** The pauses that requests are currently waiting out. */
  readonly pauses: Set<ServerPause>;
  /**
   * What the import is waiting for, if the delay is not an outage: for example, another task of the VM. The progress
   * line shows it after "waiting for".
   */
  waitingFor?: Wait | undefined;
}

export function outagePolicy(seconds?: number): OutagePolicy {
  return {
    limitMs: (seconds ?? DEFAULT_OUTAGE_SECONDS) * 1000,
    coversStart: seconds !== undefined,
    waiting: 0,
    pauses: new Set(),
  };
}

export function isReconnecting(policy: OutagePolicy | undefined): boolean {
  return (policy?.waiting ?? 0) > 0;
}

/** The longest Retry-After that is waited for in full. */
export function pauseLimitMs(policy: OutagePolicy | undefined): number {
  return Math.max(MIN_PAUSE_LIMIT_MS, policy?.limitMs ?? 0);
}

/** How long one request may wait in all for a server that keeps asking for pauses. */
export function allPausesLimitMs(policy: OutagePolicy | undefined): number {
  return Math.max(MAX_ATTEMPTS * MIN_PAUSE_LIMIT_MS, pauseLimitMs(policy));
}

/** Shows a pause until the result is disposed. */
export function markPause(policy: OutagePolicy, pause: ServerPause): Disposable {
  if (pause.seconds >= MIN_SHOWN_SECONDS) policy.pauses.add(pause);
  return { [Symbol.dispose]: () => void policy.pauses.delete(pause) };
}

/** Shows a wait once it has lasted a while, until the result is disposed. */
export function markWait(policy: OutagePolicy | undefined, what: Wait): Disposable {
  const timer = setTimeout(() => policy && (policy.waitingFor = what), MIN_SHOWN_SECONDS * 1000).unref();
  return {
    [Symbol.dispose]() {
      clearTimeout(timer);
      if (policy?.waitingFor === what) policy.waitingFor = undefined;
    },
  };
}

/** Counts a request as waiting until the result is disposed. */
export function markWaiting(policy: OutagePolicy): Disposable {
  policy.waiting += 1;
  return { [Symbol.dispose]: () => void (policy.waiting -= 1) };
}
