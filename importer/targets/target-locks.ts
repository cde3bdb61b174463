/**
 * Takes QEMU's image lock on a target device, or on the file that the disk will replace, so that QEMU and decant never
 * use it at the same time.
 */
import fs from "node:fs";
import { TargetError } from "../errors.ts";
import { writingUseOf } from "../system/device-use.ts";
import { lockImage } from "../system/image-locks.ts";
import type { Kernel } from "../system/kernel.ts";
import { osPath } from "../system/os-path.ts";
import type { Warnings } from "../warnings.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = fs.constants;

/**
 * The lock lasts until `fd` is closed.
 * @throws TargetError TARGET_BUSY
 */
export function lockTarget(fd: number, name: string, kernel: Kernel | undefined, warnings: Warnings): void {
  const holder = lockImage(fd, "write", kernel);
  const message = `another process has locked ${name}, and may still be using its old content`;
  if (holder === "writer") warnings.add({ code: "TARGET_IN_USE", message });
  if (holder === "reader") warnings.add({ code: "TARGET_NOTE", severity: "disk-warning", message });
  if (holder !== "qemu") return;
  throw new TargetError("TARGET_BUSY", `${name} is in use: another process holds QEMU's image lock on it`, {
    remedy: "Shut down the virtual machine or program that has it open (see fuser).",
    context: { path: name },
  });
}

/**
 * Locks the file that the disk will replace. A VM or a mount that had it open would keep writing to the replaced file, and those
 * writes would be lost.
 * @returns undefined if there is no readable file at `finalPath`
 * @throws TargetError TARGET_BUSY
 */
export function lockReplaced(
  finalPath: string,
  name: string,
  kernel: Kernel | undefined,
  warnings: Warnings,
): Disposable | undefined {
  let fd: number;
  try {
    if (!fs.lstatSync(osPath(finalPath)).isFile()) return undefined;
    fd = fs.openSync(osPath(finalPath), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  } catch {
    return undefined; // replacing a file needs no permission to read it
  }
  using held = new DisposableStack();
  held.defer(() => fs.closeSync(fd));
  const use = writingUseOf(fd);
  if (use !== undefined)
    throw new TargetError("TARGET_BUSY", `${name} is ${use}`, { remedy: "Unmount it.", context: { path: name } });
  lockTarget(fd, name, kernel, warnings);
  return held.move();
}
