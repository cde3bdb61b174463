/**
 * The memory limits of the machine, the control groups and the process, and what is free under them, in bytes.
 * @see Linux Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst
 */
import os from "node:os";
import { KIB } from "../../../formats/helpers/bytes.ts";
import type { Group } from "./cgroup.ts";
import { fieldOf, readOrEmpty } from "../kernel-files.ts";

export interface Memory {
  readonly totalMemory: number;
  /** The limit of the process's own group, such as a container, or else `totalMemory`. */
  readonly ownMemoryLimit: number;
  /** The memory and swap beyond which the process's group or an ancestor has it killed. May be Infinity. */
  readonly hardMemoryLimit: number;
  /** What is left under the tightest limit. Page cache is free; anonymous and shared memory are not. */
  readonly freeMemory: number;
  /** The part of `freeMemory` that is left for this process after the `Claims`. */
  readonly memoryShare: number;
  /** The directory of the process's own memory cgroup. */
  readonly memoryGroup: string | undefined;
}

/** What will take memory that is still free. */
interface Claims {
  readonly tmpfsBytes: number;
  /** The groups of each other conversion. */
  readonly conversions: readonly (readonly Group[])[];
}

/** The fields of memory.stat that the kernel cannot reclaim without swap, by cgroup version. */
const USED = {
  1: ["total_rss", "total_shmem", "total_unevictable"],
  2: ["anon", "shmem", "unevictable", "slab_unreclaimable", "pagetables", "kernel_stack", "sock"],
};

export function readMemory(groups: readonly Group[], { tmpfsBytes, conversions }: Claims, root: string): Memory {
  const [totalMemory, available, ownRoom] = [os.totalmem(), os.freemem(), leftUnderUlimits(root)];
  const limits = groups.map((group) => ({ ...group, ...limitsOf(group) }));
  const pools = [
    // A tmpfs has half of the memory by default. A larger size is taken as "no limit", not as a plan to fill the machine.
    { free: available, later: Math.min(tmpfsBytes, totalMemory / 2), others: conversions.length },
    { free: ownRoom, later: 0, others: 0 },
    ...limits
      .filter(({ limit }) => limit < totalMemory)
      .map((group) => ({
        free: group.limit - usedBy(group),
        later: tmpfsBytes,
        others: conversions.filter((theirs) => theirs.some(({ folder }) => folder === group.folder)).length,
      })),
  ];
  const swapTotal = (fieldOf(readOrEmpty(root, "proc/meminfo"), "SwapTotal") ?? 0) * KIB;
  const swap = Math.min(swapTotal, ...limits.map((group) => group.swap));
  return {
    totalMemory,
    ownMemoryLimit: Math.min(totalMemory, limits[0]?.limit ?? Infinity),
    hardMemoryLimit: lowest(limits.flatMap(({ max, withSwap }) => [max + swap, withSwap])),
    freeMemory: lowest(pools.map(({ free }) => free)),
    memoryShare: lowest(pools.map(({ free, later, others }) => (free - later) / (others + 1))),
    memoryGroup: groups[0]?.folder,
  };
}

function lowest(amounts: readonly number[]): number {
  return Math.max(0, Math.floor(Math.min(...amounts)));
}

/** Above `limit` the group is throttled or killed, and above `max` it is killed unless it can swap. */
function limitsOf({ version, folder }: Group): Record<"limit" | "max" | "swap" | "withSwap", number> {
  const read = (name: string): number => {
    const bytes = Number.parseInt(readOrEmpty(folder, `memory.${name}`), 10);
    return Number.isSafeInteger(bytes) ? bytes : Infinity; // no limit is "max" in v2, and about 2^63 in v1
  };
  const max = read(version === 1 ? "limit_in_bytes" : "max");
  return version === 1
    ? { max, limit: max, swap: Infinity, withSwap: read("memsw.limit_in_bytes") }
    : { max, limit: Math.min(max, read("high")), swap: read("swap.max"), withSwap: Infinity };
}

function usedBy({ version, folder }: Group): number {
  const stat = readOrEmpty(folder, "memory.stat");
  return USED[version].reduce((sum, name) => sum + (fieldOf(stat, name) ?? 0), 0);
}

/** What `ulimit -v` and `-d` leave. They count mappings, of which Node.js alone has about 1 GB. */
function leftUnderUlimits(root: string): number {
  return Math.min(addressSpaceLeft(root), leftUnder(root, "Max data size", "VmData"));
}

export function addressSpaceLeft(root = "/"): number {
  return leftUnder(root, "Max address space", "VmSize");
}

function leftUnder(root: string, limit: string, usage: string): number {
  const most = fieldOf(readOrEmpty(root, "proc/self/limits"), limit) ?? Infinity;
  return most === Infinity ? most : most - (fieldOf(readOrEmpty(root, "proc/self/status"), usage) ?? 0) * KIB;
}
