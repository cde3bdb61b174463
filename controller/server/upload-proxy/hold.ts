/**
 * Holds a request while its worker starts or is replaced, since many clients do not retry.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { HttpError } from "../../../importer/contract/upload-http.ts";

const POLL_MS = 1000;

/** For this long, a PVC may still call its worker ready after that has stopped. */
const STALE_MS = 3000;

/** No worker has taken the request, and its body is unread. */
export class NoWorker extends HttpError {
  readonly why: "starting" | "retired" | "unreachable";

  constructor(why: NoWorker["why"], message: string) {
    super(503, message);
    this.why = why;
  }
}

interface Delivery<To> {
  /** Finds the worker that is ready now. @throws NoWorker */
  readonly locate: () => Promise<To>;
  /** @throws NoWorker */
  readonly deliver: (to: To) => Promise<void>;
}

/** Repeats the delivery for at most `waitMs`, but gives up on a worker that stays ready and cannot be reached. */
export async function waitForWorker<To extends { readonly host: string }>(
  { locate, deliver }: Delivery<To>,
  waitMs: number,
  signal: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + waitMs;
  /** The first failure at the present address. A worker that has retired is expected to become unreachable. */
  let first: { readonly host: string | undefined; readonly at: number; readonly error: NoWorker } | undefined;
  for (;;) {
    const at = performance.now();
    let host: string | undefined;
    try {
      const to = await locate();
      ({ host } = to);
      if (first?.host === host && first.error.why === "unreachable" && at - first.at >= STALE_MS) break;
      return await deliver(to);
    } catch (error) {
      if (!(error instanceof NoWorker) || performance.now() + POLL_MS > deadline) throw error;
      if (first === undefined || first.host !== host) first = { host, at, error };
    }
    await sleep(Math.max(0, at + POLL_MS - performance.now()), undefined, { signal });
  }
  throw first.error;
}
