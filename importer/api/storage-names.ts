/**
 * Recognizes targets that are written as qemu-img or Proxmox VE name storage. To decant they are relative paths.
 */
import fs from "node:fs";
import path from "node:path";
import type { Warning } from "../../formats/disk-format.ts";
import { UsageError } from "../errors.ts";
import { absolutePath, osPath } from "../system/os-path.ts";

const STORAGE_NAMES: readonly (readonly [pattern: RegExp, remedy: string])[] = [
  [/^rbd:/, "For a Ceph image, specify the device that rbd map POOL/NAME prints."],
  [/^nbds?(?:\+\w+)?:/, "For an NBD export, attach it with nbd-client, and specify its device."],
  [/^[\w.-]+:(?:\d+\/)?(?:vm|base)-\d+-/, "For a Proxmox VE volume, specify what pvesm path STORAGE:VOLUME prints."],
  [/^[a-z][\w+]*:\/\//, "Specify the path of a file or a block device."],
];

/** Says how to get the storage's device. Undefined for an ordinary path. */
export function storageRemedy(target: string): string | undefined {
  return STORAGE_NAMES.find(([pattern]) => pattern.test(target))?.[1];
}

/** @throws UsageError if the target names storage, and cannot be a local file either */
export function storageNameWarnings(target: string): Warning[] {
  const remedy = storageRemedy(target);
  if (remedy === undefined) return [];
  // The messages omit the rest of the name, which can hold a password or a Ceph key.
  const subject = `a target that starts with "${target.slice(0, target.indexOf(":") + 1)}"`;
  if (!fs.existsSync(osPath(path.dirname(absolutePath(target))))) {
    throw new UsageError(`${subject} is neither a local file nor a block device`, {
      remedy,
      context: { path: target.replace(/(?<=\/\/).*@|:key=.*|\?.*/gs, "") },
    });
  }
  const advice = `. ${remedy} If a local path is meant, start it with ./`;
  return [{ code: "TARGET_IS_LOCAL", message: `${subject} is taken as a local path`, advice }];
}
