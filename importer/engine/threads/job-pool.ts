/**
 * Runs a bounded number of jobs at once. The first error stops all of them.
 */
import type { Counters, Totals } from "./counters.ts";
import type { ExecutorSpec } from "../jobs/executor.ts";
import type { Job, JobResult } from "../jobs/job.ts";

export type PoolSpec = Omit<ExecutorSpec, "counters" | "stopped"> & { readonly isStream: boolean };

export interface JobPool {
  /** True while no worker thread is running, so that `submit` runs each job on the calling thread. */
  readonly isInline: boolean;
  /** How many threads run jobs now. */
  readonly threads: number;
  /** Announces that jobs will need decoding, which starts the worker threads if they are not running yet. */
  expectDecoding(): void;
  /**
   * Queues the job as soon as a thread's queue has room, and calls `done` once the job has succeeded. Rejects with the
   * first error of any job.
   */
  submit(job: Job, done?: (result: JobResult) => void): Promise<void>;
  /**
   * Waits until one of the jobs under way has ended; false if there is none. Rejects with the first error of any job.
   */
  waitForJob(): Promise<boolean>;
  /** Waits until no job is under way. Rejects with the first error of any job. */
  drain(): Promise<void>;
  /** For the readers on the main thread to count in. `totals` includes them. */
  readonly counters: Counters;
  totals(): Totals;
  /** Ends the threads, whatever they are doing. Waits until they are gone, so that no write comes later. */
  close(): Promise<void>;
}

/** One running and one queued job, so that a thread does not idle while a message is in transit. */
const JOBS_PER_THREAD = 2;

/**
 * A stream gets a longer queue, because its decompressor produces jobs in bursts. That costs no memory, since the jobs
 * point into a fixed set of slots. Eight jobs measured a fifth faster than two.
 */
const STREAM_JOBS_PER_THREAD = 8;

/** Downloads also arrive in bursts, but get a shorter queue than streams, because each job holds its own buffer. */
const DOWNLOAD_JOBS_PER_THREAD = 4;

/** How many jobs a thread may have at once, running or queued. */
export function jobsPerThread({ read, isStream }: PoolSpec): number {
  if (read !== undefined) return JOBS_PER_THREAD;
  return !isStream ? DOWNLOAD_JOBS_PER_THREAD : STREAM_JOBS_PER_THREAD;
}
