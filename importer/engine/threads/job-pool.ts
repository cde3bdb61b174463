/**
 * Runs a bounded number of jobs at once. The first error stops all of them.
 */
import type { Totals } from "./counters.ts";
import type { ExecutorSpec } from "../jobs/executor.ts";
import type { Job, JobResult } from "../jobs/job.ts";

export type PoolSpec = Omit<ExecutorSpec, "counters" | "stopped">;

export interface JobPool {
  /** No thread is running, so `submit` runs a job itself. */
  readonly isInline: boolean;
  /** Starts the threads if they are not running yet. */
  expectDecoding(): void;
  /** Queues the job once a thread has room. `done` is called once it has succeeded. Rejects with the first error of any job. */
  submit(job: Job, done?: (result: JobResult) => void): Promise<void>;
  /** Waits until one of the jobs under way has ended; false if there is none. Rejects with the first error of any job. */
  waitForJob(): Promise<boolean>;
  /** Waits until no job is under way. Rejects with the first error of any job. */
  drain(): Promise<void>;
  totals(): Totals;
  /** Ends the threads, whatever they are doing. Waits until they are gone, so that no write comes later. */
  close(): Promise<void>;
}

/** One running and one queued job, so that a thread does not idle while a message is in transit. */
const JOBS_PER_THREAD = 2;

/** A decoder produces jobs in bursts, and the slab bounds their memory. Eight were a fifth faster than two. */
const STREAM_JOBS_PER_THREAD = 8;

/** Downloads arrive in bursts too, but each of their jobs holds a buffer of its own. */
const DOWNLOAD_JOBS_PER_THREAD = 4;

/** Running and queued jobs. */
export function jobsPerThread({ read, slab }: PoolSpec): number {
  if (read !== undefined) return JOBS_PER_THREAD;
  return slab === undefined ? DOWNLOAD_JOBS_PER_THREAD : STREAM_JOBS_PER_THREAD;
}
