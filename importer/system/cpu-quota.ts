/**
 * The CPU limit of this process's control group, under cgroup v1 and v2. Node.js misses that of a v1 container.
 */
import fs from "node:fs";
import path from "node:path";

/**
 * The cores' worth of CPU time that the process may use, such as 0.75 for a pod's `750m`; undefined without a limit.
 * @param root the directory that holds `proc` and `sys`
 */
export function cpuQuota(root = "/"): number | undefined {
  const groups = [...read(root, "proc/self/cgroup").matchAll(/^\d+:([^:\n]*):(.*)$/gm)];
  // Where both versions are mounted, the controller belongs to v1 if it is listed there.
  const version1 = groups.find(([, names]) => names?.split(",").includes("cpu"));
  const [, , group] = version1 ?? groups.find(([, names]) => names === "") ?? [];
  if (group === undefined) return undefined;
  const mount = path.join(root, "sys/fs/cgroup", version1 === undefined ? "" : "cpu");
  // Every ancestor's limit applies. A v1 container is told its path on the host, but has its group at the mount point.
  const quotas = group
    .split("/")
    .map((_, depth, names) => path.join(mount, ...names.slice(0, depth + 1)))
    .map((folder) => (version1 === undefined ? version2Quota(folder) : version1Quota(folder)))
    .filter((cores) => cores > 0 && Number.isFinite(cores));
  return quotas.length === 0 ? undefined : Math.min(...quotas);
}

/** Negative without a limit, which is written as -1. */
function version1Quota(folder: string): number {
  return Number(read(folder, "cpu.cfs_quota_us")) / Number(read(folder, "cpu.cfs_period_us"));
}

/** NaN without a limit, which is written as "max". */
function version2Quota(folder: string): number {
  const [quota, period] = read(folder, "cpu.max").split(" ");
  return Number(quota) / Number(period);
}

/** Empty if the file is missing or unreadable. */
function read(folder: string, name: string): string {
  try {
    return fs.readFileSync(path.join(folder, name), "utf8");
  } catch {
    return "";
  }
}
