/**
 * Which optimisations suit the storage of an open file. Storage that is not listed gets none, since they can multiply
 * its work: FUSE with direct_io reads prefetched data twice, and s3fs uploads the whole file at every flush.
 */
import fs from "node:fs";
import { filesystemAt, type FilesystemKind } from "./filesystem.ts";

export interface Tuning {
  /** Data that the kernel is advised to read stays in the page cache, where later reads find it. */
  readonly prefetches?: true;
  /** A short read is usually served from memory, which takes less time than handing it to another thread. */
  readonly readsInline?: true;
  /** A flush costs no more than writing what is new. */
  readonly flushesEarly?: true;
  /** Writing past a file's end allocates space ahead, which then stays in the holes. So the length is set first. */
  readonly extendsFirst?: true;
  /**
   * Delayed allocation reserves each block of a write on its own, and one fallocate for all of them is faster. It leaves
   * more extents, so it is only for a file that is not flushed. On Btrfs it would turn off compression.
   */
  readonly allocatesFirst?: true;
}

const LOCAL_DISK: Tuning = { prefetches: true, readsInline: true, flushesEarly: true };

const TUNING: Partial<Record<FilesystemKind, Tuning>> = {
  ext4: { ...LOCAL_DISK, allocatesFirst: true },
  xfs: { ...LOCAL_DISK, extendsFirst: true },
  btrfs: LOCAL_DISK,
  // A container's root, whose upper layer must be a local filesystem.
  overlay: LOCAL_DISK,
  nfs: { prefetches: true, readsInline: true },
  tmpfs: { readsInline: true },
};

export function tuningOf({ fd, direct }: { readonly fd: number; readonly direct?: boolean | undefined }): Tuning {
  // Each optimisation relies on the page cache.
  if (direct === true) return {};
  try {
    return fs.fstatSync(fd).isBlockDevice() ? LOCAL_DISK : (TUNING[filesystemAt(`/proc/self/fd/${fd}`).kind] ?? {});
  } catch {
    return {}; // without /proc, the kind is unknown
  }
}
