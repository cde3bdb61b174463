/**
 * Chooses the job pool. If only one thread is allowed, jobs run on the calling thread, which needs the least memory.
 */
import type { JobPool, PoolSpec } from "./job-pool.ts";
import { OwnThread } from "./own-thread.ts";
import { WorkerPool } from "./worker-pool.ts";

/**
 * @param startsLate run jobs on the calling thread, and start the workers only when a job needs decoding
 * @param isCallerBusy the calling thread has work of its own, so start one worker fewer than `threads`
 */
export function openJobPool(spec: PoolSpec, threads: number, startsLate = false, isCallerBusy = false): JobPool {
  return threads === 1 ? new OwnThread(spec) : new WorkerPool(spec, isCallerBusy ? threads - 1 : threads, startsLate);
}
