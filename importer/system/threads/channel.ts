/**
 * A running worker thread, and the messages to and from it.
 *
 * They pass through a port of their own, because Node.js posts on `parentPort` too (nodejs/node#65044). A request is settled
 * only by its own reply or by the thread's exit, so a descriptor can be closed once its requests have settled.
 */
import { createRequire } from "node:module";
import { MessageChannel, Worker, type MessagePort } from "node:worker_threads";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { loadKernel } from "../kernel.ts";
import { addressSpaceLeft } from "../machine/machine.ts";
import { reviveError } from "./thread-error.ts";
import type { Numbered, Reply, Request } from "./request.ts";

// The heap of a worker holds messages of a few kilobytes; V8's defaults would let each grow by tens of megabytes.
// V8 would also reserve 512 MB of address space for each worker's code, and aborts if `ulimit -v` forbids that.
const WORKER_HEAP = { maxYoungGenerationSizeMb: 2, maxOldGenerationSizeMb: 64, codeRangeSizeMb: 16 } as const;

/** What a thread still reserves, and what must remain for heaps and buffers. */
const ADDRESS_SPACE = { thread: 360 * MIB, rest: 300 * MIB } as const;

export class Channel {
  /** Threads that may not have made their reservations yet. */
  static #starting = 0;
  /** Why the thread takes no more requests. */
  #crash: Error | undefined;
  readonly #port: MessagePort;
  readonly #worker: Worker;
  readonly #exited = Promise.withResolvers<void>();
  readonly #awaited: Numbered<Omit<PromiseWithResolvers<unknown>, "promise">>[] = [];
  readonly #objectIds = new Set<number>();
  #nextNumber = 0;

  /** @throws why the thread cannot start */
  static async open(): Promise<Channel> {
    if (addressSpaceLeft() < (Channel.#starting + 1) * ADDRESS_SPACE.thread + ADDRESS_SPACE.rest)
      throw new Error("ulimit -v leaves too little address space");
    const channel = new Channel();
    Channel.#starting++;
    const hasKernel = await channel.#nextReply().finally(() => Channel.#starting--);
    // The main thread plans the writes with the native calls in mind.
    if (hasKernel === true || loadKernel() === undefined) return channel;
    await channel.close();
    throw new Error("it cannot load the package koffi");
  }

  private constructor() {
    const script = threadScript();
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    try {
      this.#worker = new Worker(script, {
        // The process's flags and variables would bring its preloads and its watch mode.
        execArgv: [],
        env: compileCacheSettings(),
        resourceLimits: WORKER_HEAP,
        workerData: port2,
        transferList: [port2],
      });
    } catch (error) {
      port1.close();
      throw error;
    }
    port1.on("message", (reply: Numbered<Reply> | undefined) => this.#receive(reply));
    port1.on("messageerror", (error: Error) => this.#fail(error));
    this.#worker.on("error", (error: Error) => this.#fail(error));
    this.#worker.on("exit", () => {
      this.#fail(new Error("a worker thread has ended"));
      for (const { reject } of this.#awaited.splice(0)) reject(this.#crash);
      this.#exited.resolve();
    });
  }

  /** @throws at once if the request cannot be sent */
  post(request: Request): Promise<unknown> {
    const { objectId, calls, moved } = request;
    const crash = this.#crash;
    if (crash !== undefined) return this.#exited.promise.then(() => Promise.reject(crash));
    const create = this.#objectIds.has(objectId) ? undefined : request.create;
    this.#port.postMessage({ objectId, create, calls, moved, number: this.#nextNumber }, moved ? [moved] : []);
    this.#objectIds.add(objectId);
    return this.#nextReply();
  }

  /** The thread exits once it finds its port closed. */
  close(): Promise<void> {
    this.#port.close();
    return this.#exited.promise;
  }

  #nextReply(): Promise<unknown> {
    return new Promise((resolve, reject) => this.#awaited.push({ resolve, reject, number: this.#nextNumber++ }));
  }

  #receive(reply: Numbered<Reply> | undefined): void {
    const [oldest] = this.#awaited;
    if (this.#crash !== undefined || oldest === undefined || reply?.number !== oldest.number)
      return this.#fail(new Error("a worker thread's reply does not match its request"));
    this.#awaited.shift();
    if ("error" in reply) oldest.reject(reviveError(reply.error));
    else oldest.resolve(reply.result);
  }

  #fail(error: Error): void {
    this.#crash ??= error;
    this.#port.close();
  }
}

function compileCacheSettings(): NodeJS.ProcessEnv {
  // oxlint-disable-next-line node/no-process-env -- settings of Node.js, not of an import
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => /^NODE_\w*COMPILE_CACHE/.test(name)));
}

/** The name is ours alone, because in a bundle it is looked up among another program's files. */
function threadScript(): string {
  const { url } = import.meta;
  return createRequire(url).resolve(
    url.endsWith(".ts") ? "../../engine/threads/decant-thread.ts" : "./decant-thread.js",
  );
}
