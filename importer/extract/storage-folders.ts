/**
 * Directories that the storage puts in a volume's root. They are not the user's, so they are neither cloned nor
 * cleared.
 */
import fs from "node:fs";
import path from "node:path";

/** fsck's lost+found, then the snapshot directories of NetApp (NFS, SMB), ZFS and Synology. */
const NAMES = ["lost+found", ".snapshot", "~snapshot", ".zfs", "#snapshot"];

export function storageFolders(root: string): string[] {
  return NAMES.filter((name) => isFolder(path.join(root, name)));
}

function isFolder(name: string): boolean {
  try {
    return fs.lstatSync(name).isDirectory();
  } catch {
    return false; // missing, or reported when the volume is used
  }
}
