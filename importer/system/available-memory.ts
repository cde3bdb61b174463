/**
 * The memory that this process can use without being killed or making the machine swap.
 */
import os from "node:os";
import { cgroupLimit } from "./cgroup.ts";

/**
 * The kernel's `MemAvailable` in bytes, or the control group's limit if that is less. `process.availableMemory` would
 * count the group's page cache as used, and miss the limit of a parent group.
 * @param root the directory that holds `proc` and `sys`
 */
export function availableMemory(root = "/"): number {
  const limit = cgroupLimit(
    "memory",
    {
      v1: (read) => Number(read("memory.limit_in_bytes")),
      v2: (read) => [Number(read("memory.max")), Number(read("memory.high"))],
    },
    root,
  );
  return Math.min(os.freemem(), limit ?? Infinity);
}
