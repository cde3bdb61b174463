/**
 * Holds a request while its worker starts or is replaced, since many clients do not retry.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { HttpError } from "../../../importer/contract/upload-http.ts";

const POLL_MS = 1000;

/** No worker has taken the request, and its body is unread. */
export class NoWorker extends HttpError {
  constructor(message: string) {
    super(503, message);
  }
}

/** Repeats `deliver` while it throws NoWorker, for at most `waitMs`. */
export async function holdRequest<T>(deliver: () => Promise<T>, waitMs: number, signal: AbortSignal): Promise<T> {
  const deadline = performance.now() + waitMs;
  for (;;) {
    try {
      return await deliver();
    } catch (error) {
      if (!(error instanceof NoWorker) || performance.now() + POLL_MS > deadline) throw error;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}
