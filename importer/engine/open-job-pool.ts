/**
 * Which job pool a run has.
 *
 * With one thread there are no workers: jobs run in the caller's own, which is both the smallest memory and the same code.
 */
import type { JobPool, PoolSpec } from "./job-pool.ts";
import { OwnThread } from "./own-thread.ts";
import { WorkerPool } from "./worker-pool.ts";

/** @param startsLate the caller's thread does the jobs until one is encoded, where other threads are not worth their start */
export function openJobPool(spec: PoolSpec, threads: number, startsLate = false): JobPool {
  return threads === 1 ? new OwnThread(spec) : new WorkerPool(spec, threads, startsLate);
}
