/**
 * A worker thread that runs blocking calls in the order in which they are made.
 *
 * Starting one takes about 0.1 s and 20 MB. So it starts only while it is kept alive, and once more than 8 MiB of work are expected.
 * Until then, and if it cannot start, the calls run on the main thread.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";
import { asError } from "../../errors.ts";
import { Channel } from "./channel.ts";
import { PendingWrites } from "./pending-writes.ts";
import type { Request } from "./request.ts";

/** An object, so that tests can choose the thread for images of any size. */
export const THREAD_LIMITS = { inlineBytes: 8 * MIB };

export class Thread {
  readonly pendingWrites: PendingWrites;
  /** The open handles whose calls must have succeeded before a commit. */
  readonly handles: Set<{ requireDone(): void; stop(): void }>;
  /** Whether the worker has started or is starting. */
  isRunning = false;
  pendingCalls = 0;
  /** Resolves when the worker has started or has failed to. */
  #starting: Promise<void> | undefined;
  #channel: Channel | undefined;
  #lastCall: Promise<unknown> | undefined;
  #onStartFailure: ((cause: Error) => void) | undefined;
  #keepers = 0;
  #work = 0;

  /** @param first the target's own thread, if this is a further thread for the same target */
  constructor(first?: Thread) {
    this.pendingWrites = first?.pendingWrites ?? new PendingWrites();
    this.handles = first?.handles ?? new Set();
    this.#onStartFailure = first && first.#onStartFailure;
  }

  /** Allows the worker to run. Disposing of the last result waits for all calls, and ends the worker with its objects. */
  keepAlive(onStartFailure = this.#onStartFailure): AsyncDisposable {
    this.#onStartFailure = onStartFailure;
    this.#keepers++;
    return { [Symbol.asyncDispose]: async () => void (--this.#keepers === 0 && (await this.end())) };
  }

  /** Starts the worker once enough bytes have been announced. Until then, calls run on the main thread. */
  announceWork(bytes: number): void {
    this.#work += bytes;
    if (this.#work > THREAD_LIMITS.inlineBytes) this.start();
  }

  start(): void {
    if (this.#keepers > 0) this.#starting ??= this.#open();
  }

  /**
   * @param request must not change until the call has returned
   * @param here makes the same call on the main thread
   */
  run(request: Request, here: () => unknown): Promise<unknown> {
    if (this.#starting === undefined) return this.runHere(here);
    this.pendingCalls++;
    return (this.#lastCall = this.#starting
      .then(() => (this.#channel ? this.pendingWrites.track(this.#channel.post(request)) : this.runHere(here)))
      .finally(() => this.pendingCalls--));
  }

  async runHere(call: () => unknown): Promise<unknown> {
    using _ = this.pendingWrites.begin();
    return await call();
  }

  /** Waits for the worker's start, and for the calls made so far. It never rejects. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#starting, this.#lastCall]);
  }

  /** The worker finishes the calls that it has. Later ones fail, since their objects are gone. */
  async end(): Promise<void> {
    this.#keepers = -Infinity;
    await this.idle();
    await this.#channel?.close();
  }

  async #open(): Promise<void> {
    this.isRunning = true;
    try {
      this.#channel = await Channel.open();
    } catch (error) {
      this.isRunning = false;
      this.#onStartFailure?.(asError(error));
    }
  }
}
