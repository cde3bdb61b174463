/**
 * Syncs a directory, so that changes to its entries survive a crash.
 */
import fs from "node:fs";
import { errnoName } from "../errors.ts";
import { osPath } from "../system/os-path.ts";

export function syncFolder(folder: string): void {
  const fd = fs.openSync(osPath(folder), "r");
  try {
    fs.fsyncSync(fd);
  } catch (error) {
    if (errnoName(error) !== "EINVAL") throw error; // some FUSE filesystems do not support it
  } finally {
    fs.closeSync(fd);
  }
}
