/**
 * A worker thread that runs blocking calls in the order in which they are made.
 *
 * Starting it takes about 0.1 s and 20 MB. So it starts only while it is held and there is enough work, and until then each
 * call runs at once on the main thread.
 */
import { Worker } from "node:worker_threads";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { PendingWrites } from "./pending-writes.ts";
import { reviveError } from "./thread-error.ts";
import type { ThreadError } from "./thread-error.ts";

/** An object, so that tests can choose the thread for images of any size. */
export const THREAD_LIMITS = { inlineBytes: 8 * MIB };

// The heap of a worker holds messages of a few kilobytes; V8's defaults would let each grow by tens of megabytes.
// V8 would also reserve 512 MB of address space for each worker's code, and aborts if `ulimit -v` forbids that.
const WORKER_HEAP = { maxYoungGenerationSizeMb: 2, maxOldGenerationSizeMb: 64, codeRangeSizeMb: 16 } as const;

const SCRIPT = import.meta.url.endsWith(".ts") ? "../../engine/threads/worker-thread.ts" : "./worker-thread.js";

/** The classes whose objects a thread can host. */
export type HostedKind = "jobs" | "storage" | "qcow2" | "members";

export interface Request {
  readonly id: number;
  /** Present in an object's first request to a worker. */
  readonly create?: { readonly kind: HostedKind; readonly spec: unknown } | undefined;
  /** Undefined releases the object. */
  readonly method?: string;
  readonly args?: readonly unknown[];
  /** Memory that the thread takes over, and frees after the call. */
  readonly moved?: ArrayBuffer | undefined;
}

export type Reply = { readonly result: unknown } | { readonly error: ThreadError };

export const STOP = "stop";

export class Thread {
  readonly pending: PendingWrites;
  /** Set if the worker has ended by itself. It may then have left a shared lock held. */
  crash: Error | undefined;
  readonly #replies: PromiseWithResolvers<unknown>[] = [];
  /** The IDs of the objects that the worker has. */
  readonly #hosted = new Set<number>();
  #worker: Worker | undefined;
  #holders = 0;
  #work = 0;

  constructor(pending = new PendingWrites()) {
    this.pending = pending;
  }

  get isRunning(): boolean {
    return this.#worker !== undefined;
  }

  /** Allows the worker to run. Disposing of the last hold waits for all calls, and ends the worker. */
  hold(): AsyncDisposable {
    this.#holders++;
    return { [Symbol.asyncDispose]: async () => (--this.#holders === 0 ? await this.#stop() : undefined) };
  }

  /** Announces work on so many bytes. */
  expect(bytes: number): void {
    this.#work += bytes;
    if (this.#holders > 0 && this.#work >= THREAD_LIMITS.inlineBytes) this.#worker ??= this.#start();
  }

  /** Only while the worker is running. */
  async post({ create, ...request }: Request): Promise<unknown> {
    const { id, method, moved } = request;
    if (this.crash !== undefined) throw this.crash;
    if (method === undefined && !this.#hosted.delete(id)) return undefined;
    (this.#worker as Worker).postMessage(this.#hosted.has(id) ? request : { ...request, create }, moved ? [moved] : []);
    if (method !== undefined) this.#hosted.add(id);
    const reply = Promise.withResolvers();
    this.#replies.push(reply);
    return await this.pending.track(reply.promise);
  }

  /** A last resort: terminating a thread while it loads a native addon aborts the process (koffi 3.3.4, Node.js 24). */
  terminate(): void {
    void this.#worker?.terminate();
  }

  #start(): Worker {
    // The process's Node.js flags (--input-type, --import, --inspect) are not meant for this thread.
    const worker = new Worker(new URL(SCRIPT, import.meta.url), { execArgv: [], resourceLimits: WORKER_HEAP });
    worker.on("message", (reply: Reply) => {
      const caller = this.#replies.shift();
      if ("error" in reply) caller?.reject(reviveError(reply.error));
      else caller?.resolve(reply.result);
    });
    worker.on("error", (error: Error) => (this.crash ??= error));
    worker.on("exit", () => {
      if (worker !== this.#worker) return;
      this.crash ??= new Error("a worker thread has ended");
      for (const caller of this.#replies.splice(0)) caller.reject(this.crash);
    });
    return worker;
  }

  async #stop(): Promise<void> {
    while (this.#replies.length > 0) await this.#replies.at(-1)?.promise.catch(() => undefined);
    const worker = this.#worker;
    this.#worker = undefined;
    this.#hosted.clear();
    if (worker === undefined || worker.threadId === -1) return;
    worker.postMessage(STOP, []);
    await new Promise((resolve) => worker.once("exit", resolve));
  }
}
