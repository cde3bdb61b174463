/**
 * A loop device on volume-model.c. Needs root, a C compiler, pkg-config and libfuse3-dev.
 */
import { execFileSync, spawn } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { MIB } from "../../formats/helpers/bytes.ts";

export interface VolumeModel {
  readonly latencyMs: number;
  readonly megabytesPerSecond: number;
  readonly iops: number;
  /** It can zero a range without being sent zeros. */
  readonly canZero: boolean;
  /** It holds old data in 1,024 places. */
  readonly isUsed: boolean;
}

export function buildModel(folder: string): void {
  const command = 'cc -O2 "$0" $(pkg-config --cflags --libs fuse3) -o volume-model && mkdir mount';
  execFileSync("sh", ["-c", command, path.join(import.meta.dirname, "volume-model.c")], { cwd: folder });
}

/** @param backing the file that holds the volume's content afterwards @returns the volume's counts of requests */
export async function withModelledDevice(
  folder: string,
  backing: string,
  model: VolumeModel,
  size: number,
  use: (device: string) => Promise<void>,
): Promise<unknown> {
  const fd = fs.openSync(backing, "w");
  if (model.isUsed) for (let at = MIB / 4; at < size; at += size / 1024) fs.writeSync(fd, "old data", at);
  fs.ftruncateSync(fd, size);
  fs.closeSync(fd);
  const mount = path.join(folder, "mount");
  const disk = path.join(mount, "disk");
  const settings = [model.latencyMs, model.megabytesPerSecond, model.iops, Number(model.canZero)].map(String);
  const server = spawn(path.join(folder, "volume-model"), [backing, mount, ...settings], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  while (server.exitCode === null && !fs.existsSync(disk)) await sleep(50);
  {
    using cleanup = new DisposableStack();
    cleanup.defer(() => void execFileSync("umount", ["--lazy", mount]));
    const device = execFileSync("losetup", ["--find", "--show", "--direct-io=on", disk], { encoding: "utf8" }).trim();
    cleanup.defer(() => void execFileSync("losetup", ["--detach", device]));
    await use(device);
  }
  return await json(server.stdout);
}
