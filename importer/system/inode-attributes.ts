/**
 * Reads and sets an inode's extent size hint and nocow flag. A filesystem may refuse or silently ignore a change, so
 * only reading it back tells whether it worked.
 * @see ioctl_xfs_fsgetxattr(2), ioctl_iflags(2)
 */
import type { Kernel } from "./kernel.ts";

export interface InodeAttributes {
  /** In bytes, or 0. A directory passes it on to new files. */
  readonly extentSizeHint: number;
  readonly nocow: boolean;
  /** The ID that project quotas count the file under, or 0. */
  readonly project: number;
}

/** The kernel's field has 32 bits. */
export const MAX_EXTENT_SIZE_HINT = 2 ** 32 - 1;

// linux/fs.h; the same numbers on x86-64 and arm64
const FS_IOC_GETFLAGS = 0x80086601;
const FS_IOC_SETFLAGS = 0x40086602;
const FS_IOC_FSGETXATTR = 0x801c581f;
const FS_IOC_FSSETXATTR = 0x401c5820;
const FS_NOCOW_FL = 0x800000;
const FS_XFLAG_EXTSIZE = 0x800;
const FSXATTR = { flags: 0, extentSize: 4, project: 12, size: 28 } as const;

export function readAttributes(fd: number, kernel: Kernel): InodeAttributes {
  const extended = query(fd, FS_IOC_FSGETXATTR, kernel);
  return {
    extentSizeHint: extended?.readUInt32LE(FSXATTR.extentSize) ?? 0,
    nocow: ((query(fd, FS_IOC_GETFLAGS, kernel)?.readInt32LE() ?? 0) & FS_NOCOW_FL) !== 0,
    project: extended?.readUInt32LE(FSXATTR.project) ?? 0,
  };
}

export function setExtentSizeHint(fd: number, bytes: number, kernel: Kernel): void {
  const extended = query(fd, FS_IOC_FSGETXATTR, kernel);
  if (extended === undefined || extended.readUInt32LE(FSXATTR.extentSize) === bytes) return;
  extended.writeInt32LE(withFlag(extended.readInt32LE(FSXATTR.flags), FS_XFLAG_EXTSIZE, bytes > 0), FSXATTR.flags);
  extended.writeUInt32LE(bytes, FSXATTR.extentSize);
  kernel.control(fd, FS_IOC_FSSETXATTR, extended);
}

export function setNocow(fd: number, isOn: boolean, kernel: Kernel): void {
  const flags = query(fd, FS_IOC_GETFLAGS, kernel);
  if (flags === undefined || ((flags.readInt32LE() & FS_NOCOW_FL) !== 0) === isOn) return;
  flags.writeInt32LE(withFlag(flags.readInt32LE(), FS_NOCOW_FL, isOn));
  kernel.control(fd, FS_IOC_SETFLAGS, flags);
}

function query(fd: number, request: number, kernel: Kernel): Buffer | undefined {
  const answer = Buffer.alloc(FSXATTR.size);
  return kernel.control(fd, request, answer) === undefined ? answer : undefined;
}

function withFlag(flags: number, flag: number, isOn: boolean): number {
  return isOn ? flags | flag : flags & ~flag;
}
