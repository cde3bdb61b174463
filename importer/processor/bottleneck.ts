/**
 * Decides what limited an import. A wrong verdict is worse than none.
 *
 * The CPU is judged first, because a process that is short of CPU time also seems to wait for its source and target.
 */
import type { Bottleneck } from "../contract/throughput.ts";

/** Milliseconds. They overlap, and only `cpuMs` is summed over threads. */
export interface Times {
  readonly wallMs: number;
  readonly cpuMs: number;
  /** How long the busiest thread ran or waited for a core. */
  readonly busiestThreadMs: number;
  /** Decompressing a stream, which may move from thread to thread. */
  readonly unwrapMs: number;
  /** Reading the source, or waiting for it. */
  readonly sourceMs: number;
  /** Writing, zeroing and flushing. */
  readonly targetMs: number;
  /** The part of `targetMs` after the last write, when no work is left for the CPU. */
  readonly flushMs: number;
}

export interface CpuCapacity {
  readonly cores: number;
  /** The cgroup's limit in cores, if it is below the machine's. */
  readonly quota?: number | undefined;
}

/** Start-up and buffers dominate a shorter run. */
export const MIN_JUDGED_MS = 500;

/** A resource that is busy for this share of the time has no capacity to spare. */
const SATURATED = 0.85;

/** A cause must account for this share of the run. */
const MAJORITY = 0.55;

/** A wait must exceed the share of every other cause by this much. */
const LEAD = 0.15;

/** @param elapsedMs the whole import, with the connecting and the failed attempts that `times` does not cover */
export function bottleneckOf(
  times: Times,
  { cores, quota }: CpuCapacity,
  elapsedMs = times.wallMs,
): Bottleneck | undefined {
  const { wallMs, cpuMs, sourceMs, targetMs } = times;
  if (wallMs < MIN_JUDGED_MS || wallMs < MAJORITY * elapsedMs) return undefined;
  const isMost = (ms: number): boolean => ms >= MAJORITY * wallMs;
  const isSaturated = (ms: number): boolean => isMost(ms) && ms >= SATURATED * (wallMs - times.flushMs);

  const capacityMs = cpuMs / (quota ?? cores);
  const busyMs = Math.max(capacityMs, times.busiestThreadMs, Math.min(times.unwrapMs, cpuMs));
  if (isSaturated(busyMs)) {
    if (quota === undefined) return "cpu";
    if (quota >= 1) return isSaturated(capacityMs) ? "cpu-limit" : "cpu";
    // Such a limit holds back even one thread. If little of it was used, other processes took the time, and they may
    // be inside or outside the cgroup.
    return isMost(capacityMs) ? "cpu-limit" : undefined;
  }

  const leads = (ms: number, other: number): boolean => isMost(ms) && ms >= Math.max(other, busyMs) + LEAD * wallMs;
  if (leads(sourceMs, targetMs)) return "source";
  return leads(targetMs, sourceMs) ? "target" : undefined;
}
