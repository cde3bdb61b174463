/**
 * Runs a bounded number of jobs at once, on the target's writer thread and on further threads. The first error stops
 * all of them.
 */
import { isArrayBuffer } from "node:util/types";
import { asError, Interrupted } from "../../errors.ts";
import { ChangeSignal } from "../../system/change-signal.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import { Hosted } from "../../system/threads/hosted.ts";
import { Thread } from "../../system/threads/thread.ts";
import { JobExecutor, type ExecutorSpec } from "../jobs/executor.ts";
import { ITEM, ITEM_FIELDS, itemEncoding, itemField, PLAIN, type Job, type JobResult } from "../jobs/job.ts";
import type { OrderedOutput } from "../ordered/ordered-output.ts";
import { splitJob } from "../ordered/split-job.ts";
import { Turns } from "../ordered/turns.ts";
import { Counters, sumTotals, type Totals } from "./counters.ts";
import { mostJobs, type ThreadPlan } from "./plan-threads.ts";

export type PoolSpec = Omit<ExecutorSpec, "blocks" | "turns" | "counters" | "stopped" | "heartbeat">;

/** After one thread has crashed, how long the others may take to end by themselves. */
const CRASH_GRACE_MS = 10_000;

/** The main thread's handle on a `JobExecutor`. */
class JobRunner extends Hosted<JobExecutor> {
  readonly compress = this.method("compress");

  constructor(thread: Thread, spec: ExecutorSpec) {
    super(thread, "jobs", spec, () => new JobExecutor(spec));
  }

  /** The main thread gets a job only if no other thread is running. */
  get load(): number {
    return this.thread.isRunning ? this.pendingCalls : Infinity;
  }

  run(job: Job): Promise<JobResult> {
    const { buffer } = job.bytes;
    const bytes = job.items.reduce((sum, value, at) => (at % ITEM_FIELDS === ITEM.length ? sum + value : sum), 0);
    return this.call("run", [job], bytes, isArrayBuffer(buffer) ? buffer : undefined);
  }
}

export class JobPool {
  /** For the readers on the main thread to count in. `totals` includes them. */
  readonly counters = new Counters();
  readonly #allCounters = [this.counters];
  readonly #runners: JobRunner[] = [];
  readonly #ownThreads: AsyncDisposable[] = [];
  readonly #changed = new ChangeSignal();
  readonly #yielder = new EventLoopYielder();
  readonly #stopped = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT);
  readonly #spec: PoolSpec;
  readonly #plan: ThreadPlan;
  readonly #writer: Thread;
  readonly #ordered: OrderedOutput | undefined;
  readonly #turns: Turns | undefined;
  /** Those that take turns, with the next one first. */
  readonly #rotation: JobRunner[] = [];
  #unfinished = 0;
  #error: Error | undefined;

  constructor(spec: PoolSpec, plan: ThreadPlan, writer: Thread, ordered?: OrderedOutput) {
    this.#ordered = ordered;
    if (ordered !== undefined) ordered.compressors = this;
    this.#turns = spec.writer?.map && new Turns();
    this.#spec = spec;
    this.#plan = plan;
    this.#writer = writer;
    this.#rotation.push(this.#add(writer));
    // Under a limit, even a tiny image would block the main thread for long.
    if (spec.limit !== undefined) writer.start();
    this.#growTo(plan.atStart);
  }

  /** How many threads run jobs now. */
  get threads(): number {
    return this.#runners.length;
  }

  /** Whether the order of the jobs decides where the target puts their data. */
  get isOrdered(): boolean {
    return (this.#ordered ?? this.#turns) !== undefined;
  }

  /** Starts the threads for decoding before the first such job has been read. */
  expectDecoding(): void {
    this.#growTo(this.#plan.forDecoding);
  }

  /**
   * Queues the job as soon as a thread's queue has room, and calls `done` once the job has succeeded. Rejects with the
   * first error of any job.
   */
  async submit(job: Job, done?: (result: JobResult) => void): Promise<void> {
    this.#prepareFor(job);
    const parts = this.isOrdered ? splitJob(job, this.#ordered?.blocks) : [job];
    const partDone = done && joinResults(parts.length, done);
    for (const part of parts) {
      while (this.#error === undefined && this.#unfinished >= this.#mostJobs) await this.#changed.next();
      await this.submitNow(part, partDone);
    }
  }

  /** Like `submit`, but the job is queued before this returns, however full the queues are. */
  async submitNow(job: Job, done?: (result: JobResult) => void): Promise<void> {
    this.#throwIfFailed();
    const runner = this.#nextRunner();
    const isSequential = this.threads === 1 && job.isSequential === true;
    const running = this.#run(runner, { ...job, isSequential, turn: this.#turns?.next() }, done);
    if (runner.thread.isRunning) return;
    await running;
    this.#throwIfFailed();
    await this.#yielder.due();
  }

  compress(memory: Uint8Array): Promise<number> {
    return this.#nextRunner().compress(memory);
  }

  /** Waits until one of the jobs under way has ended; false if there is none. Rejects with the first error of any job. */
  async waitForJob(): Promise<boolean> {
    this.#throwIfFailed();
    if (this.#unfinished === 0) return false;
    await this.#changed.next();
    this.#throwIfFailed();
    return true;
  }

  /** Waits until no job is under way. Rejects with the first error of any job. */
  async drain(): Promise<void> {
    while (await this.waitForJob());
  }

  /** Called once all of an image's jobs have been submitted. Rejects with the first error of any job. */
  async finish(): Promise<void> {
    await this.drain();
    await this.#ordered?.finish();
  }

  totals(): Totals {
    return sumTotals(this.#allCounters);
  }

  /** Abandons the jobs. It waits for a write that has begun, however long that takes, so that none comes later. */
  async close(): Promise<void> {
    this.#fail(new Interrupted());
    Atomics.store(new Int32Array(this.#stopped), 0, 1);
    const threads = this.#runners.map(({ thread }) => thread);
    using _ = setInterval(() => {
      if (threads.some(({ hasCrashed }) => hasCrashed)) for (const thread of threads) thread.terminate();
    }, CRASH_GRACE_MS);
    await Promise.all(this.#runners.map((runner) => runner.close()));
    await Promise.all(this.#ownThreads.map(async (thread) => await thread[Symbol.asyncDispose]()));
    this.#ordered?.close();
  }

  get #mostJobs(): number {
    return Math.min(mostJobs(this.#plan, this.threads), this.#ordered?.mostParts ?? Infinity);
  }

  #nextRunner(): JobRunner {
    if (this.#turns !== undefined) {
      // Two neighbouring jobs on one thread would make the next thread wait for both.
      const next = this.#rotation.shift() as JobRunner;
      this.#rotation.push(next);
      return next;
    }
    // An ordered output waits for the writer thread, so that is the last choice.
    const runners = this.#ordered === undefined ? this.#runners : this.#runners.toReversed();
    return runners.reduce((least, one) => (one.load < least.load ? one : least));
  }

  #prepareFor({ items }: Job): void {
    const { forCopying, forDecoding } = this.#plan;
    if (this.threads === forDecoding) return;
    for (let row = 0; row < items.length / ITEM_FIELDS; row++) {
      if (itemField(items, row, ITEM.encoding) !== PLAIN)
        this.#growTo(itemEncoding(items, row) === "vhd-block" ? forCopying : forDecoding);
    }
  }

  #growTo(count: number): void {
    while (this.threads < count && this.#error === undefined) {
      const further = new Thread(this.#writer);
      this.#ownThreads.push(further.keepAlive());
      const runner = this.#add(further);
      for (const { thread } of this.#runners) thread.start();
      // If the thread failed to start, its jobs would wait for their turns on the main thread, and block the earlier ones.
      void further.idle().then(() => further.isRunning && this.#rotation.push(runner));
    }
  }

  #add(thread: Thread): JobRunner {
    const counters = new Counters();
    const spec = {
      ...this.#spec,
      blocks: this.#ordered?.blocks,
      turns: this.#turns?.shared,
      counters: counters.shared,
      stopped: this.#stopped,
      heartbeat: thread.pendingWrites.heartbeat,
    };
    this.#allCounters.push(counters);
    const runner = new JobRunner(thread, spec);
    this.#runners.push(runner);
    return runner;
  }

  async #run(runner: JobRunner, job: Job, done: ((result: JobResult) => void) | undefined): Promise<void> {
    this.#unfinished++;
    try {
      const result = await (this.#ordered?.run(job, (one) => runner.run(one)) ?? runner.run(job));
      // After a failure or `close`, the thread may have abandoned the job halfway.
      if (this.#error === undefined) done?.(result);
    } catch (error) {
      this.#fail(asError(error));
    }
    this.#unfinished--;
    this.#changed.notify();
  }

  #fail(error: Error): void {
    this.#error ??= error;
    this.#turns?.cancel();
    this.#changed.notify();
  }

  #throwIfFailed(): void {
    if (this.#error !== undefined) throw this.#error;
  }
}

/** Calls `done` once, after the last part of a job. */
function joinResults(count: number, done: (result: JobResult) => void): (result: JobResult) => void {
  if (count === 1) return done;
  const ranges: Float64Array[] = [];
  return ({ zeroRanges }) => {
    if (ranges.push(zeroRanges) === count) done({ zeroRanges: Float64Array.from(ranges.flatMap((one) => [...one])) });
  };
}
