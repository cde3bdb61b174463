/**
 * Measures how this process spends its time.
 * @see Linux Documentation/scheduler/sched-stats.rst
 */
import fs from "node:fs";
import { performance } from "node:perf_hooks";
import { readMachine } from "./machine/machine.ts";

export interface ProcessTimes {
  readonly wallMs: number;
  /** User and system time of all threads. */
  readonly cpuMs: number;
  /** The longest time that any living thread ran or waited for a core; 0 if the kernel does not say. */
  readonly busiestThreadMs: number;
  /** The length of the periods in which a cgroup used up its CPU quota, with this process or others. */
  readonly throttledMs: number;
  /** The time in which the calling thread's event loop had nothing to do. */
  readonly idleMs: number;
}

/** @returns a function that gives the times since this call */
export function startProcessClock(): () => ProcessTimes {
  const started = performance.now();
  const cpu = process.cpuUsage();
  const loop = performance.eventLoopUtilization();
  const before = runnableMsByThread();
  const machineBefore = readMachine();
  return () => {
    const machine = readMachine();
    const { user, system } = process.cpuUsage(cpu);
    const threads = [...runnableMsByThread()].map(([id, ms]) => ms - (before.get(id) ?? 0));
    return {
      wallMs: performance.now() - started,
      cpuMs: (user + system) / 1000,
      busiestThreadMs: Math.max(0, ...threads),
      throttledMs: machine.throttledMs - machineBefore.throttledMs,
      idleMs: performance.eventLoopUtilization(loop).idle,
    };
  };
}

const TASKS = "/proc/self/task";

function runnableMsByThread(): Map<string, number> {
  try {
    return new Map(fs.readdirSync(TASKS).map((id) => [id, runnableMs(id)]));
  } catch {
    return new Map(); // /proc is not mounted
  }
}

function runnableMs(id: string): number {
  try {
    const [ranNs = 0, queuedNs = 0] = fs.readFileSync(`${TASKS}/${id}/schedstat`, "utf8").split(" ").map(Number);
    return (ranNs + queuedNs) / 1e6;
  } catch {
    return 0; // the thread has just ended, or the kernel keeps no statistics
  }
}
