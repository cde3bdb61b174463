/**
 * Decides what limited an import. A wrong verdict is worse than none.
 *
 * The CPU is judged first, because a process that is short of CPU time also seems to wait for its source and target.
 */
import type { Bottleneck } from "../contract/throughput.ts";
import type { Machine } from "../system/machine/machine.ts";
import type { ProcessTimes } from "../system/process-clock.ts";
import { REPORTED_PAUSE_MS } from "../system/threads/pending-writes.ts";

/** Milliseconds. They overlap, and the fields below are not summed over threads. */
export interface Times extends Omit<ProcessTimes, "idleMs"> {
  /** Decompressing a stream, which may move from thread to thread. */
  readonly unwrapMs: number;
  /** Reading the source, or waiting for it. */
  readonly sourceMs: number;
  /** Writing, zeroing and flushing. */
  readonly targetMs: number;
  /** The part of `targetMs` after the last write, when no work is left for the CPU. */
  readonly flushMs: number;
}

/** Start-up and buffers dominate a shorter run. */
export const MIN_JUDGED_MS = 500;

/** A resource that is busy for this share of the time has no capacity to spare. */
const SATURATED = 0.85;

/** A cause must account for this share of the run. */
const MAJORITY = 0.55;

/** A wait must exceed the share of every other cause by this much. */
const LEAD = 0.15;

export function isMostOfRun(ms: number, elapsedMs: number): boolean {
  return ms >= MIN_JUDGED_MS && ms >= MAJORITY * elapsedMs;
}

/** Whether one pause took most of the target's time. On storage that is merely slow, the last flush takes seconds too. */
export function isOnePause(pauseMs: number, { targetMs, flushMs }: Times): boolean {
  return pauseMs >= MAJORITY * targetMs && pauseMs > Math.min(Math.ceil(flushMs), REPORTED_PAUSE_MS);
}

/** @param elapsedMs the whole import, with the connecting and the failed attempts that `times` does not cover */
export function bottleneckOf(
  times: Times,
  { cores, totalCores, cpuQuota = Infinity }: Machine,
  elapsedMs = times.wallMs,
): Bottleneck | undefined {
  const { wallMs, cpuMs, sourceMs, targetMs, throttledMs } = times;
  const quota = cpuQuota < totalCores ? cpuQuota : undefined;
  if (!isMostOfRun(wallMs, elapsedMs)) return undefined;
  const isMost = (ms: number): boolean => ms >= MAJORITY * wallMs;
  const isSaturated = (ms: number): boolean => isMost(ms) && ms >= SATURATED * (wallMs - times.flushMs);

  const capacityMs = cpuMs / (quota ?? cores);
  const busyMs = Math.max(capacityMs, times.busiestThreadMs, Math.min(times.unwrapMs, cpuMs));
  if (isSaturated(busyMs)) {
    if (quota === undefined) return "cpu";
    // Throttling also shows a limit that this process used up together with others.
    if (isSaturated(capacityMs) || isMost(throttledMs)) return "cpu-limit";
    if (quota >= 1) return throttledMs < LEAD * wallMs ? "cpu" : undefined;
    // A limit below one core holds back even one thread. If little of it was used, other processes took the cores.
    return isMost(capacityMs) ? "cpu-limit" : undefined;
  }

  const leads = (ms: number, other: number): boolean => isMost(ms) && ms >= Math.max(other, busyMs) + LEAD * wallMs;
  if (leads(sourceMs, targetMs)) return "source";
  return leads(targetMs, sourceMs) ? "target" : undefined;
}
