/**
 * How long a started transfer waits for an unavailable server.
 */

export const DEFAULT_OUTAGE_SECONDS = 300;

/** Plain data, shared between threads. */
export interface OutagePolicy {
  readonly limitMs: number;
  /** One counter: the requests that are being retried. */
  readonly waiting: Int32Array;
}

export function outagePolicy(seconds = DEFAULT_OUTAGE_SECONDS): OutagePolicy {
  return { limitMs: seconds * 1000, waiting: new Int32Array(new SharedArrayBuffer(4)) };
}

export function isReconnecting(policy: OutagePolicy | undefined): boolean {
  return policy !== undefined && Atomics.load(policy.waiting, 0) > 0;
}

/** Counts a request as waiting until the result is disposed. */
export function markWaiting({ waiting }: OutagePolicy): Disposable {
  Atomics.add(waiting, 0, 1);
  return { [Symbol.dispose]: () => void Atomics.sub(waiting, 0, 1) };
}
