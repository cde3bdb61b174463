/**
 * A job pool that runs jobs on the calling thread.
 */
import { asError, Interrupted } from "../../errors.ts";
import { EventLoopYielder } from "../../system/event-loop-yielder.ts";
import { Counters } from "./counters.ts";
import type { Totals } from "./counters.ts";
import { JobExecutor } from "../jobs/executor.ts";
import type { JobPool, PoolSpec } from "./job-pool.ts";
import type { Job, JobResult } from "../jobs/job.ts";

export class OwnThread implements JobPool {
  readonly isInline = true;
  readonly threads = 1;
  readonly #executor: JobExecutor;
  readonly #yielder = new EventLoopYielder();
  #error: Error | undefined;
  #isClosed = false;

  constructor(spec: PoolSpec) {
    this.#executor = new JobExecutor({ ...spec, counters: new Counters().shared });
  }

  expectDecoding(): void {
    // This pool has no threads to start.
  }

  async submit(job: Job, done?: (result: JobResult) => void): Promise<void> {
    if (this.#isClosed) throw new Interrupted();
    if (this.#error !== undefined) throw this.#error;
    try {
      const result = this.#executor.run(job);
      done?.(result);
    } catch (error) {
      throw (this.#error = asError(error));
    }
    await this.#yielder.due();
  }

  waitForJob(): Promise<boolean> {
    return this.#error === undefined ? Promise.resolve(false) : Promise.reject(this.#error);
  }

  async drain(): Promise<void> {
    await this.waitForJob();
  }

  get counters(): Counters {
    return this.#executor.counters;
  }

  totals(): Totals {
    return this.counters.totals();
  }

  close(): Promise<void> {
    if (!this.#isClosed) this.#executor.close();
    this.#isClosed = true;
    return Promise.resolve();
  }
}
