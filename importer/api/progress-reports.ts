/**
 * Calls the caller's `onProgress`, from the start of a call to its end.
 */
import { asError } from "../errors.ts";
import type { Progress } from "../phases.ts";
import type { Call } from "./call.ts";

const INTERVAL_MS = 100;

const OPENING: Progress = { phase: "Info", done: 0, total: undefined };

export class ProgressReports {
  /** What a callback has thrown. */
  failure: Error | undefined;
  readonly #call: Call;
  readonly #onProgress: ((progress: Progress) => void) | undefined;
  readonly #timer: NodeJS.Timeout | undefined;
  #current: (() => Progress) | undefined;

  /** Until `during` is called, only waits are reported. */
  constructor(call: Call, onProgress: ((progress: Progress) => void) | undefined) {
    this.#call = call;
    this.#onProgress = onProgress;
    this.#timer = onProgress && setInterval(this.#tick, INTERVAL_MS);
  }

  /** An exception that the caller's function throws in a timer would end the process, so it cancels the call instead. */
  guard<Args extends unknown[]>(callback: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      try {
        callback(...args);
      } catch (error) {
        this.failure = asError(error);
        this.#call.cancel();
      }
    };
  }

  /** @param check what the phase Complete waits for */
  async during<Result>(
    running: { readonly progress: Progress; run(): Promise<Result> },
    check?: string,
  ): Promise<Result> {
    this.#current = () => {
      const { progress } = running;
      const waitingFor = progress.waitingFor ?? this.#call.waitingFor ?? (progress.phase === "Complete" && check);
      return { ...progress, ...(waitingFor && { waitingFor }) };
    };
    this.#tick();
    const result = await running.run().finally(() => clearInterval(this.#timer));
    this.#onProgress?.(running.progress);
    return result;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  readonly #tick = this.guard(() => {
    const { signal, isReconnecting, waitingFor } = this.#call;
    if (this.#onProgress === undefined || signal.aborted) return;
    const progress = this.#current?.() ?? (waitingFor === undefined ? undefined : { ...OPENING, waitingFor });
    if (progress !== undefined) this.#onProgress({ ...progress, ...(isReconnecting && { reconnecting: true }) });
  });
}

/** For work that has no progress of its own. */
export async function reportWaits<Result>(
  work: Promise<Result>,
  call: Call,
  onProgress: ((progress: Progress) => void) | undefined,
): Promise<Result> {
  using reports = new ProgressReports(call, onProgress);
  return await work.catch((error: unknown) => {
    throw reports.failure ?? error;
  });
}
