/**
 * Rejects paths that cannot take a disk file, before anything is written.
 */
import fs from "node:fs";
import path from "node:path";
import { TargetError, UsageError } from "../../errors.ts";
import { absolutePath, osPath, realPath } from "../../system/os-path.ts";

const O_PATH = 0o10000000; // asm-generic/fcntl.h

/**
 * Refuses to create a file in /dev, where a mistyped device name would become a file in memory. Other filesystems
 * mounted below /dev are treated as ordinary directories.
 * @param name a path that does not exist, in a directory that does
 * @throws UsageError
 */
export function refuseMissingDevice(name: string): void {
  const folder = realPath(path.dirname(absolutePath(name)));
  if (!/^\/dev(?:\/(?!shm(?:\/|$))|$)/.test(folder) || fs.statSync(osPath(folder)).dev !== fs.statSync("/dev").dev)
    return;
  throw new UsageError(`the device ${name} does not exist`, {
    remedy: "Check its name with lsblk; decant creates no files in /dev.",
    context: { path: name },
  });
}

/** @throws TargetError if the rename at commit could not replace what is at `finalPath` */
export function refuseIrreplaceable(name: string, finalPath: string): void {
  const stat = fs.lstatSync(osPath(finalPath), { throwIfNoEntry: false });
  const context = { path: name };
  if (stat?.isDirectory() === true) {
    throw new TargetError("TARGET_DENIED", `cannot create the disk: ${name} is a directory`, {
      remedy: "Choose another target. Removing the directory would destroy the files in it.",
      context,
    });
  }
  if (stat?.isFile() === true && isMountPoint(finalPath)) {
    throw new TargetError("TARGET_BUSY", `cannot replace ${name}: it is a mount point`, {
      remedy: "Mount its directory instead of the file.",
      context,
    });
  }
}

/** Compares mount IDs, because device numbers would not reveal a bind mount within one filesystem. */
function isMountPoint(file: string): boolean {
  try {
    return mountId(file) !== mountId(path.dirname(file));
  } catch {
    return false; // /proc is not mounted
  }
}

function mountId(name: string): string | undefined {
  const fd = fs.openSync(osPath(name), O_PATH);
  try {
    return /^mnt_id:\s*(\d+)$/m.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, "latin1"))?.[1];
  } finally {
    fs.closeSync(fd);
  }
}
