/**
 * The one reading of a filesystem's type and space. A lint rule keeps other code from calling statfs.
 */
import fs from "node:fs";
import { osPath } from "./os-path.ts";

interface Filesystem {
  /** The magic number of statfs(2). */
  readonly type: number;
  /** The bytes that an unprivileged user can take. */
  readonly free: number;
  /** In bytes. It is 0 on ramfs and some FUSE filesystems, which state no size. */
  readonly total: number;
  /** Infinity if the filesystem has no limit on inodes. */
  readonly freeInodes: number;
}

/** @throws errors of node:fs */
export function filesystemAt(name: string): Filesystem {
  // oxlint-disable-next-line no-restricted-properties -- this is the one reading
  const { type, bsize, frsize, blocks, bavail, files, ffree } = fs.statfsSync(osPath(name));
  // Blocks are counted in `frsize`, which early releases of Node.js 24 lack. `bsize` is the preferred size of a write.
  const unit = frsize || bsize;
  return { type, free: bavail * unit, total: blocks * unit, freeInodes: files > 0 ? ffree : Infinity };
}
