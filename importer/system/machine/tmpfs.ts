/**
 * Files on tmpfs and ramfs take memory as they grow, and the kernel cannot reclaim it.
 */
import fs from "node:fs";
import path from "node:path";
import { filesystemAt } from "../filesystem.ts";
import { deviceFolder } from "../kernel.ts";
import { osPath } from "../os-path.ts";
import { readOrEmpty } from "../kernel-files.ts";

/** The most bytes of memory that writing to these paths can take. The paths need not exist yet. */
export function tmpfsRoom(outputs: readonly string[]): number {
  const byFilesystem = new Map(outputs.flatMap(roomAt));
  return byFilesystem.values().reduce((sum, bytes) => sum + bytes, 0);
}

function roomAt(name: string): [filesystem: number, bytes: number][] {
  try {
    const stat = fs.statSync(osPath(name));
    // /dev is a tmpfs, but holds no device's data.
    if (stat.isBlockDevice()) {
      const backing = readOrEmpty(deviceFolder(stat.rdev), "loop/backing_file").trimEnd();
      return backing === "" ? [] : roomAt(backing);
    }
    const { kind, free, total } = filesystemAt(name);
    return kind === "tmpfs" || kind === "ramfs" ? [[stat.dev, total === 0 ? Infinity : free]] : [];
  } catch {
    return path.dirname(name) === name ? [] : roomAt(path.dirname(name));
  }
}
