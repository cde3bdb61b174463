/**
 * Reads the limits of this process's control group, under cgroup v1 and v2.
 */
import fs from "node:fs";
import path from "node:path";

/** Parses one group's limits. `read` returns "" for a missing file. Whatever is not a positive number means no limit. */
type ReadLimits = (read: (name: string) => string) => number | number[];

/**
 * The lowest limit of the group and its ancestors, or undefined if they have none.
 * @param root the directory that holds `proc` and `sys`
 */
export function cgroupLimit(
  controller: "cpu" | "memory",
  readers: { readonly v1: ReadLimits; readonly v2: ReadLimits },
  root: string,
): number | undefined {
  const groups = [...readOrEmpty(root, "proc/self/cgroup").matchAll(/^\d+:([^:\n]*):(.*)$/gm)];
  // Where both versions are mounted, the controller belongs to v1 if it is listed there.
  const v1 = groups.find(([, names]) => names?.split(",").includes(controller));
  const [, , group] = v1 ?? groups.find(([, names]) => names === "") ?? [];
  if (group === undefined) return undefined;
  const [mount, readLimits] = v1 === undefined ? ["", readers.v2] : [controller, readers.v1];
  // A v1 container is told its path on the host, but has its group at the mount point, which is read as an ancestor.
  const limits = group
    .split("/")
    .map((_, depth, names) => path.join(root, "sys/fs/cgroup", mount, ...names.slice(0, depth + 1)))
    .flatMap((folder) => readLimits((name) => readOrEmpty(folder, name)))
    .filter((limit) => limit > 0 && Number.isFinite(limit));
  return limits.length === 0 ? undefined : Math.min(...limits);
}

/** For files of /proc and /sys, which a sandbox may hide. */
export function readOrEmpty(folder: string, name: string): string {
  try {
    return fs.readFileSync(path.join(folder, name), "utf8");
  } catch {
    return "";
  }
}
