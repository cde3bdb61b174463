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
  /** How long the living threads ran, and how long they waited for a core, summed. */
  readonly ranMs: number;
  readonly queuedMs: number;
  /** The time in which no program ran on a usable core, summed over the cores. */
  readonly idleCoresMs: number;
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
  const before = timesByThread();
  const machineBefore = readMachine();
  return () => {
    const machine = readMachine();
    const { user, system } = process.cpuUsage(cpu);
    const threads = [...timesByThread()].map(([id, { ranMs, queuedMs }]) => {
      const earlier = before.get(id) ?? NO_TIME;
      return { ranMs: ranMs - earlier.ranMs, queuedMs: queuedMs - earlier.queuedMs };
    });
    return {
      wallMs: performance.now() - started,
      cpuMs: (user + system) / 1000,
      busiestThreadMs: Math.max(0, ...threads.map(({ ranMs, queuedMs }) => ranMs + queuedMs)),
      ranMs: threads.reduce((sum, { ranMs }) => sum + ranMs, 0),
      queuedMs: threads.reduce((sum, { queuedMs }) => sum + queuedMs, 0),
      idleCoresMs: machine.idleCoresMs - machineBefore.idleCoresMs,
      throttledMs: machine.throttledMs - machineBefore.throttledMs,
      idleMs: performance.eventLoopUtilization(loop).idle,
    };
  };
}

const TASKS = "/proc/self/task";

type ThreadTimes = Pick<ProcessTimes, "ranMs" | "queuedMs">;

const NO_TIME: ThreadTimes = { ranMs: 0, queuedMs: 0 };

function timesByThread(): Map<string, ThreadTimes> {
  try {
    return new Map(fs.readdirSync(TASKS).map((id) => [id, threadTimes(id)]));
  } catch {
    return new Map(); // /proc is not mounted
  }
}

function threadTimes(id: string): ThreadTimes {
  try {
    const [ranNs = 0, queuedNs = 0] = fs.readFileSync(`${TASKS}/${id}/schedstat`, "utf8").split(" ").map(Number);
    return { ranMs: ranNs / 1e6, queuedMs: queuedNs / 1e6 };
  } catch {
    return NO_TIME; // the thread has just ended, or the kernel keeps no statistics
  }
}
