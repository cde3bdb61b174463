/**
 * The cores that this process may use, and the CPU limits of its control groups.
 * @see Linux Documentation/scheduler/sched-bwc.rst
 */
import os from "node:os";
import type { Group } from "./cgroup.ts";
import { fieldOf, readOrEmpty } from "../kernel-files.ts";

export interface Cpu {
  /** The online cores that the process may run on, whatever its quota. */
  readonly cores: number;
  /** All online cores. */
  readonly totalCores: number;
  /** The lowest CPU limit in cores, such as 0.75 for a pod's `750m`. */
  readonly cpuQuota: number | undefined;
  /** A counter: the length of all periods in which a group used up its quota. */
  readonly throttledMs: number;
  /** A counter: the idle time of the usable cores, summed. */
  readonly idleCoresMs: number;
}

/** The unit of /proc/stat. */
const TICK_MS = 10;

export function readCpu(groups: readonly Group[], root: string): Cpu {
  const online = [...readOrEmpty(root, "proc/stat").matchAll(/^cpu(\d+) (.*)$/gm)];
  const ranges = allowedRanges(root);
  const usable = online.filter(([, id]) =>
    ranges.some(([from = 0, to = from]) => Number(id) >= from && Number(id) <= to),
  );
  // A sandbox may hide or renumber the cores. Node.js's count is never too high.
  const cores = Math.max(usable.length, os.availableParallelism());
  const limits = groups.flatMap((group) => limitOf(group) ?? []);
  return {
    cores,
    totalCores: Math.max(cores, online.length),
    cpuQuota: limits.length === 0 ? undefined : Math.min(...limits.map(({ quota }) => quota)),
    throttledMs: limits.reduce((sum, { throttledMs }) => sum + throttledMs, 0),
    idleCoresMs: usable.reduce((sum, [, , ticks = ""]) => sum + idleMsOf(ticks), 0),
  };
}

function idleMsOf(ticks: string): number {
  const [idle = 0, waitingForIo = 0] = ticks.split(" ").slice(3).map(Number);
  return (idle + waitingForIo) * TICK_MS;
}

/** The affinity mask, which may include cores that are not plugged in. */
function allowedRanges(root: string): number[][] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(readOrEmpty(root, "proc/self/status"))?.[1];
  return list?.split(",").map((range) => range.split("-").map(Number)) ?? [];
}

function limitOf({ version, folder }: Group): { quota: number; throttledMs: number } | undefined {
  const read = (name: string): string => readOrEmpty(folder, name);
  const [quotaUs, periodUs] =
    version === 1 ? [read("cpu.cfs_quota_us"), read("cpu.cfs_period_us")] : read("cpu.max").split(" ");
  const quota = Number(quotaUs) / Number(periodUs);
  if (!Number.isFinite(quota) || quota <= 0) return undefined;
  return { quota, throttledMs: ((fieldOf(read("cpu.stat"), "nr_throttled") ?? 0) * Number(periodUs)) / 1000 };
}
