/**
 * Reads a filesystem's kind and space. A lint rule keeps other code from calling statfs.
 */
import fs from "node:fs";
import { osPath } from "./os-path.ts";

/** The magic numbers of statfs(2). ext2 and ext3 share ext4's. */
const KINDS = {
  0xef53: "ext4",
  0x5846_5342: "xfs",
  0x9123_683e: "btrfs",
  0x0102_1994: "tmpfs",
  0x8584_58f6: "ramfs",
  0x794c_7630: "overlay",
  0x6969: "nfs",
  0xff53_4d42: "smb",
  0xfe53_4d42: "smb",
} as const;

export type FilesystemKind = (typeof KINDS)[keyof typeof KINDS] | "other";

interface Filesystem {
  readonly kind: FilesystemKind;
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
  return filesystemOf(fs.statfsSync(osPath(name)));
}

/** For use during a transfer, since a network share does not answer while it pauses. */
export async function filesystemInBackground(name: string): Promise<Filesystem> {
  return filesystemOf(await fs.promises.statfs(osPath(name)));
}

function filesystemOf({ type, bsize, frsize, blocks, bavail, files, ffree }: fs.StatsFs): Filesystem {
  // Blocks are counted in `frsize`, which early releases of Node.js 26 lack. `bsize` is the preferred size of a write.
  const unit = frsize || bsize;
  const kind = type in KINDS ? KINDS[type as keyof typeof KINDS] : "other";
  return { kind, free: bavail * unit, total: blocks * unit, freeInodes: files > 0 ? ffree : Infinity };
}
