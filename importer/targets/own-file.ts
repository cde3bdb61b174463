/**
 * Whether this user could have created a file. NFS with squashing, SMB and FAT give new files another owner.
 */
import fs from "node:fs";
import path from "node:path";
import { openUnnamed } from "./temporary-file.ts";

export function isOwnFile(file: string, { uid }: fs.Stats): boolean {
  return uid === process.geteuid?.() || uid === ownerOfNewFiles(path.dirname(file));
}

function ownerOfNewFiles(folder: string): number | undefined {
  try {
    const fd = openUnnamed(folder);
    try {
      return fs.fstatSync(fd).uid;
    } finally {
      fs.closeSync(fd);
    }
  } catch {
    return undefined;
  }
}
