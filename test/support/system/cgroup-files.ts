import fs from "node:fs";
import os from "node:os";
import path from "node:path";

/** A temporary root directory with `groups` as its /proc/self/cgroup, and `files` under /sys/fs/cgroup. */
export function cgroupFiles(groups: string, files: Readonly<Record<string, string | number>>) {
  const root = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "decant-cgroup-"));
  const write = (file: string, text: string | number): void => {
    fs.mkdirSync(path.dirname(path.join(root.path, file)), { recursive: true });
    fs.writeFileSync(path.join(root.path, file), `${text}\n`);
  };
  write("proc/self/cgroup", groups);
  for (const [file, text] of Object.entries(files)) write(`sys/fs/cgroup/${file}`, text);
  return root;
}
