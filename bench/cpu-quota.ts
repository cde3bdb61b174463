/**
 * A control group with a CPU limit, as a pod has. Needs root.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { DECANT } from "./race.ts";

const PERIOD_US = 100_000;
const ROOT = "/sys/fs/cgroup";

export interface CpuQuota extends Disposable {
  /** A process joins by writing its id here. */
  readonly procsFile: string;
}

/** @throws Error where no such group can be made */
export function openCpuQuota(cores: number): CpuQuota {
  const isVersion1 = fs.existsSync(path.join(ROOT, "cpu", "cpu.cfs_quota_us"));
  const group = path.join(ROOT, isVersion1 ? "cpu" : "", `decant-bench-${process.pid}`);
  fs.mkdirSync(group);
  const quota = { procsFile: path.join(group, "cgroup.procs"), [Symbol.dispose]: () => fs.rmdirSync(group) };
  try {
    if (isVersion1) fs.writeFileSync(path.join(group, "cpu.cfs_quota_us"), String(cores * PERIOD_US));
    else fs.writeFileSync(path.join(group, "cpu.max"), `${cores * PERIOD_US} ${PERIOD_US}`);
    return quota;
  } catch (error) {
    quota[Symbol.dispose]();
    throw error;
  }
}

/** The threads that decant chooses by itself, under the quota if there is one. */
export function defaultThreads(quota: CpuQuota | undefined): number {
  const args = ["-c", `echo $$ > "$0" && exec "$1" doctor`, quota?.procsFile ?? "/dev/null", DECANT];
  const report = execFileSync("sh", args, { encoding: "utf8" });
  const threads = /\(--threads\) +(\d+)/.exec(report)?.[1];
  if (threads === undefined) throw new Error("decant doctor did not show its threads");
  return Number(threads);
}
