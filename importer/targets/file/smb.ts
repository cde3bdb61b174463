/**
 * Workarounds for the ways in which a file on SMB differs from a local file.
 */
import { filesystemAt } from "../../system/filesystem.ts";
import type { Kernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";

const DOS_ATTRIBUTES = "user.cifs.dosattrib";
const HIDDEN = 0x02;
/** FILE_ATTRIBUTE_NORMAL, which is set to clear all attributes, because a value of 0 means "unchanged". */
const NORMAL = 0x80;

/** On SMB, fallocate reports success but only sets the file's length, and Samba by default allocates nothing. */
export function ignoresFallocate(folder: string): boolean {
  return filesystemAt(folder).kind === "smb";
}

/**
 * Samba marks a new dot file as hidden, and the mark survives a rename. Other programs then cannot overwrite the file.
 * Does nothing on other filesystems. A failure leaves the disk usable, so it is ignored.
 */
export function clearHiddenAttribute(file: string, kernel: Kernel | undefined): void {
  const path = Buffer.from(osPath(file));
  const value = Buffer.alloc(4);
  kernel?.getAttribute(path, DOS_ATTRIBUTES, value);
  const attributes = value.readInt32LE();
  if ((attributes & HIDDEN) === 0) return;
  value.writeInt32LE(attributes & ~HIDDEN || NORMAL);
  kernel?.setAttribute(path, DOS_ATTRIBUTES, value);
}
