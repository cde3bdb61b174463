/**
 * The memory that this process can use without being killed or making the machine swap.
 */
import os from "node:os";
import { cgroupLimit, readOrEmpty } from "./cgroup.ts";

/**
 * The kernel's `MemAvailable` in bytes, or less under a limit of the control group or the process.
 * `process.availableMemory` would count the group's page cache as used, and miss the limit of a parent group.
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
  return Math.min(
    os.freemem(),
    limit ?? Infinity,
    leftUnder("address space", "VmSize", root),
    leftUnder("data size", "VmData", root),
  );
}

/** What `ulimit -v` or `-d` leaves. They count mappings, of which Node.js alone has about 1 GB. */
function leftUnder(resource: string, usage: string, root: string): number {
  const limit = new RegExp(`^Max ${resource} +(\\d+)`, "m").exec(readOrEmpty(root, "proc/self/limits"))?.[1];
  if (limit === undefined) return Infinity;
  const kibibytes = new RegExp(`^${usage}:\\s+(\\d+)`, "m").exec(readOrEmpty(root, "proc/self/status"))?.[1] ?? 0;
  return Math.max(0, Number(limit) - Number(kibibytes) * 1024);
}
