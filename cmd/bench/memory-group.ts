/**
 * Creates a cgroup for one run, so that the kernel accounts the memory of all its processes including page cache, as it
 * does for a container. This needs root or delegation; otherwise only peak RSS is available.
 * @see Linux Documentation/admin-guide/cgroup-v2.rst, memory.peak; cgroup-v1/memory.rst, memory.max_usage_in_bytes
 */
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { readOrEmpty } from "../../importer/system/kernel-files.ts";
import type { Machine } from "../../importer/system/machine/machine.ts";

export interface MemoryGroup {
  /** Path of cgroup.procs. A process joins by writing its ID there. */
  readonly procsFile: string;
  /** In bytes; undefined if the kernel does not track it. */
  peak(): number | undefined;
  /** Removes the cgroup, which must be empty. */
  close(): void;
}

const PEAK_FILES = ["memory.max_usage_in_bytes", "memory.peak"];

/**
 * The group is a child of the benchmark's own, since anywhere else a run would escape that group's limits.
 * @returns undefined if no child with memory accounting can be created. Under cgroup v2, only the root group can have
 *   both processes and such a child.
 */
export function openMemoryGroup({ memoryGroup }: Machine): MemoryGroup | undefined {
  if (memoryGroup === undefined) return undefined;
  const group = path.join(memoryGroup, `decant-bench-${randomUUID()}`);
  try {
    fs.mkdirSync(group);
  } catch {
    return undefined;
  }
  const peakFile = PEAK_FILES.find((name) => fs.existsSync(path.join(group, name)));
  if (peakFile !== undefined) return openedGroup(group, peakFile);
  remove(group);
  return undefined;
}

function openedGroup(folder: string, peakFile: string): MemoryGroup {
  return {
    procsFile: path.join(folder, "cgroup.procs"),
    peak() {
      const bytes = Number(readOrEmpty(folder, peakFile));
      return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
    },
    close: () => remove(folder),
  };
}

/** Fails silently if the run left a process behind. */
function remove(folder: string): void {
  try {
    fs.rmdirSync(folder);
  } catch {
    // A leftover cgroup is harmless.
  }
}
