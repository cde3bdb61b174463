/**
 * The disks that the corpus is made of: filesystems with real files of this machine.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

export interface FileFound {
  readonly path: string;
  readonly size: number;
}

/** Directories with the typical content of a system disk: programs, libraries and text. */
const CONTENT_FOLDERS = ["/usr/bin", "/usr/lib", "/usr/share"];
/** No single file makes up more of the content than this. */
const MAX_SHARE = 0.05;
/** A small system has no more files than this, so a larger disk holds several copies of them. */
const MAX_COPY_BYTES = 600e6;

/** mke2fs fills the filesystem from a folder, so that neither root nor a mount is needed. */
export function makeFilesystem(disk: string, virtualSize: number, contentBytes: number): void {
  const tree = `${disk}.files`;
  const copies = Math.ceil(contentBytes / MAX_COPY_BYTES);
  const files = chooseFiles(CONTENT_FOLDERS.flatMap(findFiles), contentBytes / copies);
  try {
    for (let number = 0; number < copies; number++) copyFiles(files, path.join(tree, String(number)));
    fs.writeFileSync(disk, "");
    fs.truncateSync(disk, virtualSize);
    execFileSync("mkfs.ext4", ["-q", "-F", "-d", tree, disk]);
  } finally {
    fs.rmSync(tree, { recursive: true, force: true });
  }
}

function copyFiles(files: readonly FileFound[], root: string): void {
  for (const file of files) {
    const copy = path.join(root, file.path);
    fs.mkdirSync(path.dirname(copy), { recursive: true });
    fs.copyFileSync(file.path, copy);
  }
}

/**
 * The files that make up `bytes`, evenly from all over the list, so that programs, libraries and texts are all in it.
 * Files too large to leave room for others are left out.
 */
export function chooseFiles(files: readonly FileFound[], bytes: number): FileFound[] {
  const usable = files.filter((file) => file.size > 0 && file.size <= bytes * MAX_SHARE);
  const total = usable.reduce((sum, file) => sum + file.size, 0);
  const share = Math.min(1, bytes / total);
  const chosen: FileFound[] = [];
  let passed = 0;
  let taken = 0;
  for (const file of usable) {
    passed += file.size;
    if (taken + file.size > passed * share) continue;
    taken += file.size;
    chosen.push(file);
  }
  return chosen;
}

/** Lists regular files, sorted within each directory. A recursive `readdirSync` would take minutes over /usr. */
function findFiles(root: string): FileFound[] {
  const found: FileFound[] = [];
  const folders = [root];
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    const entries = fs.readdirSync(folder, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
    for (const entry of entries) {
      const file = path.join(folder, entry.name);
      if (!isReadable(file)) continue;
      if (entry.isDirectory()) folders.push(file);
      else if (entry.isFile()) found.push({ path: file, size: fs.statSync(file).size });
    }
  }
  return found;
}

function isReadable(file: string): boolean {
  try {
    fs.accessSync(file, fs.constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
