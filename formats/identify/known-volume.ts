/**
 * Whether raw content shows any sign of being a disk. Weaker evidence counts here than in disk-layout.ts, whose
 * evidence overrules a file's signature.
 * @see the superblock probes of util-linux's libblkid
 */
import { hasMagic, KIB } from "../helpers/bytes.ts";
import { diskLayout } from "./disk-layout.ts";
import { volumeSize } from "./volume-size.ts";

/** Btrfs has its superblock at 64 KiB. */
export const VOLUME_PROBE_LENGTH = 68 * KIB;

export const BOOT_SECTOR = "boot sector";

const MAGICS: readonly (readonly [name: string, magic: string, ...offsets: number[]])[] = [
  ["Apple partition map", "PM\0\0", 512, 2048],
  ["APFS", "NXSB", 32],
  ["bcache", "\xc6\x85\x73\xf6", 4120],
  ["BitLocker", "-FVE-FS-", 3],
  ["BSD disk label", "WEV\x82", 512],
  ["Btrfs", "_BHRfS_M", 64 * KIB + 64],
  ["Ceph BlueStore", "bluestore block device", 0],
  ["cramfs", "Compressed ROMFS", 16],
  ["EROFS", "\xe2\xe1\xf5\xe0", 1024],
  ["F2FS", "\x10\x20\xf5\xf2", 1024],
  ["GFS2", "\x01\x16\x19\x70", 64 * KIB],
  ["HFS+", "H+\0\x04", 1024],
  ["JFS", "JFS1", 32 * KIB],
  ["Linux RAID", "\xfc\x4e\x2b\xa9", 0, 4096],
  ["Minix", "\x7f\x13", 1040],
  ["Minix", "\x8f\x13", 1040],
  ["OCFS2", "OCFSV2", 1024, 2048, 4096, 8192],
  ["ReFS", "ReFS\0\0\0\0", 3],
  ["ReiserFS", "ReIsEr", 64 * KIB + 52],
  ["squashfs", "hsqs", 0],
  ["Sun disk label", "\xda\xbe", 508],
  ["swap", "SWAPSPACE2", 16 * KIB - 10, 64 * KIB - 10],
  ["verity", "verity\0\0", 0],
  ["ZFS", "\x07version\0", 16 * KIB + 23],
  // Last, because volumes have this signature too.
  [BOOT_SECTOR, "\x55\xaa", 510],
];

/**
 * The name of the partition table or volume, if one is recognised.
 * @param start the first `VOLUME_PROBE_LENGTH` bytes, or all of them
 */
export function knownVolume(start: Uint8Array): string | undefined {
  const [name] = MAGICS.find(([, magic, ...offsets]) => offsets.some((at) => hasMagic(start, magic, at))) ?? [];
  return diskLayout(start)?.name ?? name ?? volumeSize(start)?.name;
}
