/**
 * Lets a disk share blocks with its image instead of having them written, where both are files of one filesystem that can do
 * it (XFS, Btrfs). The filesystem copies a block when either file changes it.
 *
 * Not copy_file_range: where nothing can be shared it copies without saying so, and the bytes are in memory already, because
 * zeros are looked for in them.
 *
 * A plain qcow2 of 926 MiB, flush included, on a device in memory: XFS 0.36 s instead of 0.72, Btrfs 0.32 instead of 0.92.
 * `qemu-img convert -C` takes 0.02 s: it reads no data, and so leaves no holes where clusters hold zeros.
 * @see ioctl_ficlonerange(2)
 */
import fs from "node:fs";
import { toTargetError } from "../errors.ts";
import { isUnsupported, kernelError } from "../system/kernel.ts";
import type { Errno, Kernel } from "../system/kernel.ts";
import type { ReadSpec } from "../io/random-access.ts";
import type { WriterSpec } from "../targets/positioned-writer.ts";

/**
 * Makes `length` bytes of the disk at `offset` those of the image file at `hostOffset`.
 * @returns false if they have to be written: they are no whole blocks in both files, or the filesystem declines
 * @throws TargetError by errno, as a write would
 */
export type Reflink = (hostOffset: number, offset: number, length: number) => boolean;

/** Two filesystems; a file that is used for swap. */
const NOT_THESE_FILES: readonly Errno[] = ["EXDEV", "ETXTBSY"];

/** Undefined where it is certain that nothing can be shared: the image is no local file by itself, or the disk is no file. */
export function openReflink(
  image: ReadSpec | undefined,
  disk: Pick<WriterSpec, "fd" | "name"> | undefined,
  kernel: Pick<Kernel, "cloneRange"> | undefined,
): Reflink | undefined {
  if (image?.fd === undefined || image.segments !== undefined || disk === undefined || kernel === undefined) {
    return undefined;
  }
  const stat = fs.fstatSync(disk.fd);
  if (!stat.isFile()) return undefined;
  let isDeclined = false;
  return (hostOffset, offset, length) => {
    if (isDeclined || [hostOffset, offset, length].some((bytes) => bytes % stat.blksize !== 0)) return false;
    const errno = kernel.cloneRange(image.fd, hostOffset, disk.fd, offset, length);
    if (errno === undefined) return true;
    if (!isUnsupported(errno) && !NOT_THESE_FILES.includes(errno)) {
      throw toTargetError(kernelError(errno, "FICLONERANGE"), `share ${length} bytes at ${offset} with`, disk.name);
    }
    isDeclined = true;
    return false;
  };
}
