/**
 * Reflinks data from the image file into the disk file on XFS and Btrfs, which takes a third to half as long as writing
 * it.
 *
 * copy_file_range is not used, because it silently falls back to copying. That gains nothing over a plain write, since
 * the bytes have already been read to look for zeros.
 * @see ioctl_ficlonerange(2)
 */
import fs from "node:fs";
import { toTargetError } from "../../errors.ts";
import { isUnsupported, kernelError, type Errno, type Kernel } from "../../system/kernel.ts";
import type { Origin } from "./disk-writer.ts";
import type { SectorSpec } from "./sector-writer.ts";

/**
 * Makes `length` bytes of the disk at `offset` share their blocks with their origin.
 * @returns false if the caller must write the bytes: the range is not block-aligned in both files, or the filesystem
 *   declines
 * @throws TargetError by errno, as a write would
 */
export type Reflink = (origin: Origin, offset: number, length: number) => boolean;

/** These errors mean that the files are on different filesystems, or that one of them is a swap file. */
const UNSUPPORTED_ERRNOS: readonly Errno[] = ["EXDEV", "ETXTBSY"];

export function openReflink(
  disk: Pick<SectorSpec, "fd" | "name">,
  kernel: Pick<Kernel, "cloneRange"> | undefined,
): Reflink {
  const { blksize } = fs.fstatSync(disk.fd);
  let isDeclined = false;
  return (origin, offset, length) => {
    if (!kernel || isDeclined || [origin.offset, offset, length].some((bytes) => bytes % blksize !== 0)) return false;
    const errno = kernel.cloneRange(origin.fd, origin.offset, disk.fd, offset, length);
    if (errno === undefined) return true;
    if (!isUnsupported(errno) && !UNSUPPORTED_ERRNOS.includes(errno)) {
      throw toTargetError(kernelError(errno, "FICLONERANGE"), `share ${length} bytes at ${offset} with`, disk.name);
    }
    isDeclined = true;
    return false;
  };
}
