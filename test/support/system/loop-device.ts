/**
 * Real devices and filesystems for a test: loop devices, and small tmpfs, ext4, ext2 and XFS mounts. Needs root. They
 * are detached and unmounted however the test ends.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { randomFillSync } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "./cleanup.ts";
import { removeTree } from "./temporary-folder.ts";

export interface LoopDeviceOptions {
  /** Bytes. */
  readonly size: number;
  readonly sectorSize?: 512 | 4096;
  /** Default: random bytes, so that what is not written shows. */
  readonly fill?: "random" | "zeros";
  /** Where the file behind it lies; default: a temporary folder. */
  readonly folder?: string;
}

type Body<T> = (path: string, backingFile: string) => T | Promise<T>;

/** Calls `body` with the path of a loop device, and the path of the file behind it. */
export async function withLoopDevice<T>(options: LoopDeviceOptions, body: Body<T>): Promise<T> {
  return await withFolder(async (folder) => {
    const backing = path.join(options.folder ?? folder, "backing.img");
    fill(backing, options);
    const device = attach(backing, options.sectorSize ?? 512);
    return await withCleanup(
      () => body(device, backing),
      () => execFileSync("losetup", ["-d", device]),
    );
  });
}

/**
 * Tells the kernel of a partition of `device`, without a table on it. It goes when the device is detached.
 * @param start,length bytes
 * @returns its path
 */
export function addPartition(device: string, number: number, start: number, length: number): string {
  // addpart is in util-linux, which every Debian has.
  execFileSync("addpart", [device, String(number), String(start / 512), String(length / 512)]);
  return `${device}p${number}`;
}

/** Calls `body` with the folder that a tmpfs of `size` bytes is mounted on. */
export async function withTmpfs<T>(size: number, body: (folder: string) => T | Promise<T>): Promise<T> {
  return await withMount(["-t", "tmpfs", "-o", `size=${size}`, "tmpfs"], body);
}

/** Calls `body` with the folder that a ramfs is mounted on: a filesystem that refuses O_DIRECT. */
export async function withRamfs<T>(body: (folder: string) => T | Promise<T>): Promise<T> {
  return await withMount(["-t", "ramfs", "ramfs"], body);
}

export async function withMount<T>(what: readonly string[], body: (folder: string) => T | Promise<T>): Promise<T> {
  return await withFolder(async (folder) => {
    execFileSync("mount", [...what, folder]);
    return await withCleanup(
      () => body(folder),
      () => unmount(folder),
    );
  });
}

/** Retries, because a filesystem stays busy for a moment after a loop device on it is detached. */
export async function unmount(folder: string): Promise<void> {
  for (let tries = 0; ; tries++) {
    const { status, stderr } = spawnSync("umount", [folder], { encoding: "utf8" });
    if (status === 0) return;
    if (tries === MAX_UNMOUNTS) {
      // A failed test may have left a file open. Detaching lazily keeps the mount from outliving the run.
      spawnSync("umount", ["--lazy", folder]);
      throw new Error(`umount: ${stderr}`);
    }
    await sleep(25);
  }
}

/** Five seconds. */
const MAX_UNMOUNTS = 200;

/** Calls `body` with the folder that an ext4 on a loop device of `size` bytes is mounted on. */
export async function withExt4<T>(size: number, body: (folder: string, device: string) => T | Promise<T>): Promise<T> {
  return await withFilesystem(size, ["mke2fs", "-F", "-t", "ext4", "-b", "4096"], body);
}

/** As `withExt4`, without what ext4 adds: files cannot be preallocated, and holes cannot be punched. */
export async function withExt2<T>(size: number, body: (folder: string, device: string) => T | Promise<T>): Promise<T> {
  return await withFilesystem(size, ["mke2fs", "-F", "-t", "ext2", "-b", "4096"], body);
}

/** As `withExt4`, the smallest XFS that mkfs.xfs makes: files can share blocks. */
export async function withXfs<T>(body: (folder: string, device: string) => T | Promise<T>): Promise<T> {
  return await withFilesystem(300 * 2 ** 20, ["mkfs.xfs", "-m", "reflink=1"], body);
}

export async function withFilesystem<T>(
  size: number,
  [program, ...options]: readonly [string, ...string[]],
  body: (folder: string, device: string) => T | Promise<T>,
): Promise<T> {
  return await withLoopDevice({ size, fill: "zeros" }, async (device) => {
    execFileSync(program, ["-q", ...options, device]);
    return await withMount([device], (folder) => body(folder, device));
  });
}

/** Calls `body` with an empty temporary folder, which is removed with all that is in it. */
export async function withFolder<T>(body: (folder: string) => T | Promise<T>): Promise<T> {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-target-"));
  return await withCleanup(
    () => body(folder),
    () => removeTree(folder),
  );
}

function fill(file: string, options: LoopDeviceOptions): void {
  if (options.fill === "zeros") {
    fs.writeFileSync(file, "");
    fs.truncateSync(file, options.size);
  } else {
    fs.writeFileSync(file, leftovers(options.size));
  }
}

/**
 * Random bytes from 0x90 to 0x9f, which spell no signature. Some signatures have only two bytes, so about one device in
 * 6,000 with bytes of any value shows one, and decant then refuses it as used.
 */
function leftovers(length: number): Uint8Array {
  const words = randomFillSync(new Uint32Array(Math.ceil(length / 4)));
  for (let at = 0; at < words.length; at++) words[at] = ((words[at] ?? 0) & 0x0f0f0f0f) | 0x90909090;
  return new Uint8Array(words.buffer, 0, length);
}

function attach(file: string, sectorSize: number): string {
  const args = ["--find", "--show", "--partscan", "--sector-size", String(sectorSize), file];
  return execFileSync("losetup", args, { encoding: "utf8" }).trim();
}
