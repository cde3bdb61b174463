/**
 * Retries while a VM or server is busy, with the same time limit as for a server outage. A common cause is that another
 * disk of the same VM is being imported at the same time.
 */
import { SourceError } from "../../errors.ts";
import { sleep } from "../../http/timing/clock.ts";
import { retryDelayMs } from "../../http/timing/retry-delay.ts";
import type { SessionScope } from "./session-scope.ts";
import { faultType } from "./session.ts";
import type { Wait } from "../../waits.ts";

/** Repeats `work` while it fails as busy, until the outage timeout. @throws the last error of `work`; Interrupted */
export async function waitWhileBusy<T>({ session, signal }: SessionScope, work: () => Promise<T>): Promise<T> {
  const { http, clock } = session;
  const { outage } = http;
  const started = clock.ticks();
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        const awaited = awaitedAfter(error);
        if (awaited === undefined || outage === undefined) throw error;
        if (Number(clock.ticks() - started) / 1e6 >= outage.limitMs) throw error;
        outage.waitingFor = awaited;
        await sleep(retryDelayMs(attempt, clock.random(), undefined), clock, signal);
      }
    }
  } finally {
    if (outage !== undefined) outage.waitingFor = undefined;
  }
}

function awaitedAfter(error: unknown): Wait | undefined {
  if (faultType(error) === "TaskInProgress") return "another task of the VM";
  return error instanceof SourceError && error.context.status === 503 ? "a busy server" : undefined;
}
