/**
 * What runs jobs: a bounded number of them at once; the first error stops all.
 */
import type { Totals } from "./counters.ts";
import type { ExecutorSpec } from "./executor.ts";
import type { Job, JobResult } from "./job.ts";

export type PoolSpec = Omit<ExecutorSpec, "counters" | "stopped">;

export interface JobPool {
  /** Something will have to be decoded: whoever has not started threads yet does so. */
  expectDecoding(): void;
  /** Waits for a place, then hands the job over. `done` is called once it has succeeded. Rejects with the first error of any job. */
  submit(job: Job, done?: (result: JobResult) => void): Promise<void>;
  /** Waits until one of the jobs under way has ended; false if there is none. Rejects with the first error of any job. */
  oneDone(): Promise<boolean>;
  /** Waits until no job is under way. Rejects with the first error of any job. */
  drain(): Promise<void>;
  totals(): Totals;
  /** Ends the threads, whatever they are doing. Waits until they are gone, so that no write comes later. */
  close(): Promise<void>;
}

/** Each thread has one job at work and one waiting, so that it never idles while a message is under way. */
const JOBS_PER_THREAD = 2;

/**
 * Out of a stream a decoder hands out several at a time, and goes on while they are done; their bytes are in the slab, which
 * bounds them. A zlib qcow2 in a gzip layer of a registry took 5.8 s with 2, 5.3 with 4, 4.5 with 8 and 4.9 with 16, a plain
 * one 5.1, 4.7, 4.1 and 4.1.
 */
const STREAM_JOBS_PER_THREAD = 8;

/** Those at work and those that wait. Downloads arrive in bursts, like a stream's jobs. */
export function jobsPerThread({ read }: PoolSpec): number {
  return read === undefined ? STREAM_JOBS_PER_THREAD : JOBS_PER_THREAD;
}
