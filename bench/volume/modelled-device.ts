/**
 * A loop device on volume-model.c. Needs root, a C compiler, pkg-config and libfuse3-dev.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { MIB } from "../../formats/helpers/bytes.ts";

interface VolumeModel {
  readonly latencyMs: number;
  readonly megabytesPerSecond: number;
  readonly iops: number;
}

export const MODEL: VolumeModel = { latencyMs: 5, megabytesPerSecond: 400, iops: 10_000 };

export function buildModel(folder: string): void {
  const command = 'cc -O2 "$0" $(pkg-config --cflags --libs fuse3) -o volume-model && mkdir mount';
  execFileSync("sh", ["-c", command, path.join(import.meta.dirname, "volume-model.c")], { cwd: folder });
}

/** @param backing the file that holds the volume's content afterwards */
export async function withModelledDevice<T>(
  folder: string,
  backing: string,
  model: VolumeModel,
  size: number,
  use: (device: string) => Promise<T>,
): Promise<T> {
  const fd = fs.openSync(backing, "w");
  // Old data shows whether a contender leaves a hole unzeroed.
  for (let at = MIB / 4; at < size; at += size / 1024) fs.writeSync(fd, "old data", at);
  fs.ftruncateSync(fd, size);
  fs.closeSync(fd);
  const mount = path.join(folder, "mount");
  const disk = path.join(mount, "disk");
  const settings = [model.latencyMs, model.megabytesPerSecond, model.iops].map(String);
  const server = spawn(path.join(folder, "volume-model"), [backing, mount, ...settings], {
    stdio: "ignore",
  });
  const exited = once(server, "exit");
  while (server.exitCode === null && !fs.existsSync(disk)) await sleep(50);
  let result: T;
  {
    using cleanup = new DisposableStack();
    cleanup.defer(() => void execFileSync("umount", ["--lazy", mount]));
    const device = execFileSync("losetup", ["--find", "--show", "--direct-io=on", disk], { encoding: "utf8" }).trim();
    cleanup.defer(() => void execFileSync("losetup", ["--detach", device]));
    result = await use(device);
  }
  await exited;
  return result;
}
