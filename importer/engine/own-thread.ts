/**
 * A job pool without workers: jobs are done by whoever hands them in.
 */
import { asError, Interrupted } from "../errors.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { Counters } from "./counters.ts";
import type { Totals } from "./counters.ts";
import { JobExecutor } from "./executor.ts";
import { JobLine } from "./job-line.ts";
import { REMOTE_JOBS_PER_THREAD } from "./job-pool.ts";
import type { JobPool, PoolSpec } from "./job-pool.ts";
import type { Job, JobResult } from "./job.ts";

export class OwnThread implements JobPool {
  readonly #executor: JobExecutor;
  readonly #line: JobLine;
  readonly #yielder = new EventLoopYielder();
  /** Jobs that are fetched ahead; of a local file never more than one. */
  readonly #pending = new Set<Promise<void>>();
  #error: Error | undefined;
  #closing: Promise<void> | undefined;

  constructor(spec: PoolSpec) {
    this.#executor = new JobExecutor({ ...spec, counters: new Counters().shared });
    this.#line = new JobLine(this.#executor);
  }

  expectDecoding(): void {
    // there is no other thread
  }

  async submit(job: Job, done?: (result: JobResult) => void): Promise<void> {
    if (this.#closing !== undefined) throw new Interrupted();
    this.#throwIfFailed();
    const ended = this.#run(job, done).finally(() => this.#pending.delete(ended));
    ended.catch((error: unknown) => (this.#error ??= asError(error)));
    this.#pending.add(ended);
    if (this.#pending.size >= (this.#executor.loadsEarly ? REMOTE_JOBS_PER_THREAD : 1)) await this.oneDone();
    await this.#yielder.due();
  }

  async #run(job: Job, done: ((result: JobResult) => void) | undefined): Promise<void> {
    const result = await this.#line.push(job);
    done?.(result);
  }

  async oneDone(): Promise<boolean> {
    this.#throwIfFailed();
    if (this.#pending.size === 0) return false;
    await Promise.race(this.#pending);
    return true;
  }

  #throwIfFailed(): void {
    if (this.#error !== undefined) throw this.#error;
  }

  async drain(): Promise<void> {
    while (await this.oneDone());
  }

  get counters(): Counters {
    return this.#executor.counters;
  }

  totals(): Totals {
    return this.counters.totals();
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#line.close());
  }
}
