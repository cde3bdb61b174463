/**
 * Finds a process's control groups, under cgroup v1 and v2.
 */
import fs from "node:fs";
import path from "node:path";
import { readOrEmpty } from "../kernel-files.ts";

export interface Group {
  readonly version: 1 | 2;
  readonly folder: string;
}

/** The process's own group, followed by its visible ancestors. */
export function groupsOf(controller: "cpu" | "memory", root: string, processId = "self"): Group[] {
  const lines = [...readOrEmpty(root, `proc/${processId}/cgroup`).matchAll(/^\d+:([^:\n]*):(.*)$/gm)];
  // Where both versions are mounted, the controller belongs to v1 if it is listed there.
  const v1 = lines.find(([, names]) => names?.split(",").includes(controller));
  const [, , own] = v1 ?? lines.find(([, names]) => names === "") ?? [];
  if (own === undefined) return [];
  const mount = path.join(root, "sys/fs/cgroup", v1 ? controller : "");
  const names = own.replace(/\/$/, "").split("/");
  // A v1 container is told its path on the host, which does not exist inside it. Its group is at the mount point.
  return names
    .map((_, up) => path.join(mount, ...names.slice(0, names.length - up)))
    .filter((folder) => fs.existsSync(folder))
    .map((folder) => ({ version: v1 ? 1 : 2, folder }));
}
