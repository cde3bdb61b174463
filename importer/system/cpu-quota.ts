/**
 * The CPU limit of this process's control group, under cgroup v1 and v2. Node.js misses that of a v1 container.
 */
import { cgroupLimit } from "./cgroup.ts";

/**
 * The cores' worth of CPU time that the process may use, such as 0.75 for a pod's `750m`; undefined without a limit.
 * @param root the directory that holds `proc` and `sys`
 */
export function cpuQuota(root = "/"): number | undefined {
  return cgroupLimit(
    "cpu",
    {
      v1: (read) => Number(read("cpu.cfs_quota_us")) / Number(read("cpu.cfs_period_us")),
      v2(read) {
        const [quota, period] = read("cpu.max").split(" ");
        return Number(quota) / Number(period);
      },
    },
    root,
  );
}
