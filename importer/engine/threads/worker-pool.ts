/**
 * A job pool of worker threads.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { asError, Interrupted } from "../../errors.ts";
import { ChangeSignal } from "../../system/change-signal.ts";
import { Counters, sumTotals } from "./counters.ts";
import type { Totals } from "./counters.ts";
import type { ExecutorSpec } from "../jobs/executor.ts";
import { jobsPerThread } from "./job-pool.ts";
import type { JobPool, PoolSpec } from "./job-pool.ts";
import { ITEM, ITEM_FIELDS, itemEncoding, itemField, PLAIN, STOP } from "../jobs/job.ts";
import type { Job, JobResult, NumberedJob } from "../jobs/job.ts";
import { OwnThread } from "./own-thread.ts";
import { reviveError } from "./thread-error.ts";
import type { WorkerReply } from "./worker-thread.ts";

// The heap of a worker holds messages of a few kilobytes; V8's defaults would let each grow by tens of megabytes.
// V8 would also reserve 512 MB of address space for each worker's code, and aborts if `ulimit -v` forbids that.
const WORKER_HEAP = { maxYoungGenerationSizeMb: 2, maxOldGenerationSizeMb: 64, codeRangeSizeMb: 16 } as const;

/** How long a thread may take to end by itself. */
const END_GRACE_MS = 10_000;

/** Workers for jobs that only write. The kernel serializes buffered writes to one file, and direct ones share a queue. */
const WRITING_THREADS = { buffered: 1, direct: 2 } as const;

interface Slot {
  readonly worker: Worker;
  /** Completion callbacks by job number. */
  readonly pending: Map<number, ((result: JobResult) => void) | undefined>;
}

export class WorkerPool implements JobPool {
  readonly #slots: Slot[] = [];
  readonly counters = new Counters();
  readonly #counters = [this.counters];
  /**
   * Runs plain jobs on the main thread while the workers start, which takes 50 to 100 ms. Jobs that need decoding wait
   * for the workers, because the portable zstd decoder adds 15 MB to each thread that uses it.
   */
  #startupThread: OwnThread | undefined;
  #submitted = 0;
  #error: Error | undefined;
  readonly #changed = new ChangeSignal();
  readonly #stopped = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT);
  readonly #spec: PoolSpec;
  readonly #threads: number;
  /** The workers that help while no job needs decompressing. */
  readonly #copyingThreads: number;
  readonly #jobsPerThread: number;

  /** @param startsLate start no worker until `expectDecoding` is called or a job needs decoding */
  constructor(spec: PoolSpec, threads: number, startsLate: boolean) {
    this.#spec = spec;
    this.#threads = threads;
    this.#jobsPerThread = jobsPerThread(spec);
    if (spec.read !== undefined || startsLate) {
      this.#startupThread = new OwnThread(spec);
      this.#counters.push(this.#startupThread.counters);
    }
    const onlyWrites = spec.read === undefined && spec.writer?.compression === undefined;
    const writers = WRITING_THREADS[spec.writer?.direct === true ? "direct" : "buffered"];
    this.#copyingThreads = onlyWrites ? Math.min(threads, writers) : threads;
    if (!startsLate) this.#growTo(this.#copyingThreads);
  }

  get isInline(): boolean {
    return this.#slots.length === 0;
  }

  get threads(): number {
    return Math.max(1, this.#slots.length);
  }

  expectDecoding(): void {
    this.#growTo(this.#threads);
  }

  #growTo(count: number): void {
    while (this.#slots.length < count && this.#error === undefined) this.#startWorker();
  }

  #startWorker(): void {
    const counters = new Counters();
    const workerData: ExecutorSpec = { ...this.#spec, counters: counters.shared, stopped: this.#stopped };
    // Empty `execArgv`: the process's Node.js flags (--input-type, --import, --inspect) are not meant for these
    // threads.
    const worker = new Worker(new URL(workerFile(), import.meta.url), {
      workerData,
      execArgv: [],
      resourceLimits: WORKER_HEAP,
    });
    const slot: Slot = { worker, pending: new Map() };
    worker.on("message", (reply: WorkerReply) => this.#onReply(slot, reply));
    worker.on("error", (error: Error) => this.#fail(error));
    this.#counters.push(counters);
    this.#slots.push(slot);
  }

  async submit(job: Job, done?: (result: JobResult) => void): Promise<void> {
    if (this.#slots.length < this.#threads && !isPlain(job)) {
      this.#growTo(isCompressed(job) ? this.#threads : this.#copyingThreads);
    }
    for (;;) {
      this.#throwIfFailed();
      const slot = this.#slotWithRoom();
      if (slot !== undefined) {
        const numbered: NumberedJob = { number: this.#submitted++, job };
        slot.pending.set(numbered.number, done);
        slot.worker.postMessage(numbered, job.bytes.buffer instanceof ArrayBuffer ? [job.bytes.buffer] : []);
        return;
      }
      if (this.#startupThread === undefined || !isPlain(job)) {
        await this.#changed.next();
        continue;
      }
      await this.#startupThread.submit(job, done).catch((error: unknown) => this.#fail(asError(error)));
      await nextTurn();
      this.#throwIfFailed();
      return;
    }
  }

  #slotWithRoom(): Slot | undefined {
    let least: Slot | undefined;
    for (const slot of this.#slots) if (least === undefined || slot.pending.size < least.pending.size) least = slot;
    return least !== undefined && least.pending.size < this.#jobsPerThread ? least : undefined;
  }

  async waitForJob(): Promise<boolean> {
    this.#throwIfFailed();
    if (this.#slots.every((slot) => slot.pending.size === 0)) return false;
    await this.#changed.next();
    this.#throwIfFailed();
    return true;
  }

  async drain(): Promise<void> {
    while (await this.waitForJob());
  }

  #throwIfFailed(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  totals(): Totals {
    return sumTotals(this.#counters);
  }

  async close(): Promise<void> {
    this.#fail(new Interrupted());
    Atomics.store(new Int32Array(this.#stopped), 0, 1);
    await this.#startupThread?.close();
    await Promise.all(this.#slots.map((slot) => ended(slot.worker)));
  }

  #onReply(slot: Slot, reply: WorkerReply): void {
    const done = slot.pending.get(reply.number);
    slot.pending.delete(reply.number);
    this.#closeStartupThread();
    if ("error" in reply) {
      this.#fail(reviveError(reply.error));
      return;
    }
    // Ignore results after a failure or `close`, because a stopped thread may have abandoned its job halfway.
    if (this.#error !== undefined) return;
    try {
      done?.(reply.result);
    } catch (error) {
      this.#fail(asError(error));
    }
    this.#changed.notify();
  }

  #closeStartupThread(): void {
    void this.#startupThread?.close();
    this.#startupThread = undefined;
  }

  #fail(error: Error): void {
    this.#error ??= error;
    this.#changed.notify();
  }
}

/** True if the job needs no decoding. */
function isPlain({ items }: Job): boolean {
  for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
    if (itemField(items, row, ITEM.encoding) !== PLAIN) return false;
  }
  return true;
}

/** A VHD's block is encoded too, but only needs its bitmap applied. */
function isCompressed({ items }: Job): boolean {
  for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
    if (itemField(items, row, ITEM.encoding) !== PLAIN && itemEncoding(items, row) !== "vhd-block") return true;
  }
  return false;
}

/**
 * Asks a thread to exit, and terminates it only after END_GRACE_MS. Terminating a thread while it loads a native addon
 * aborts the process (SIGABRT in napi_throw, koffi 3.3.4, Node.js 24).
 */
async function ended(worker: Worker): Promise<void> {
  if (worker.threadId === -1) return;
  const exit = new Promise((resolve) => worker.once("exit", resolve));
  worker.postMessage(STOP, []);
  const late = setTimeout(() => void worker.terminate(), END_GRACE_MS);
  await exit;
  clearTimeout(late);
}

/** The thread's script is a .js file in the build, and a .ts file in a source checkout. */
function workerFile(): string {
  return import.meta.url.endsWith(".ts") ? "./worker-thread.ts" : "./worker-thread.js";
}
