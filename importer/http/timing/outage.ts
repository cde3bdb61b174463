/**
 * How long a started transfer waits for an unavailable server.
 */

export const DEFAULT_OUTAGE_SECONDS = 300;

export interface OutagePolicy {
  readonly limitMs: number;
  /** The number of requests that are currently being retried. */
  waiting: number;
  /**
   * What the import is waiting for, if the delay is not an outage: for example, another task of the VM. The progress
   * line shows it after "waiting for".
   */
  waitingFor?: string | undefined;
}

export function outagePolicy(seconds = DEFAULT_OUTAGE_SECONDS): OutagePolicy {
  return { limitMs: seconds * 1000, waiting: 0 };
}

export function isReconnecting(policy: OutagePolicy | undefined): boolean {
  return (policy?.waiting ?? 0) > 0;
}

/** Counts a request as waiting until the result is disposed. */
export function markWaiting(policy: OutagePolicy): Disposable {
  policy.waiting += 1;
  return { [Symbol.dispose]: () => void (policy.waiting -= 1) };
}
