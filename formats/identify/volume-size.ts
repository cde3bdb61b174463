/**
 * The size that a filesystem or another volume states in its superblock.
 * @see the superblock probes of util-linux's libblkid
 */
import { hasMagic, KIB, SECTOR, viewOf } from "../helpers/bytes.ts";
import { diskLayout, type DiskLayout } from "./disk-layout.ts";

const BTRFS = { magic: 64 * KIB + 64, deviceSize: 64 * KIB + 209 } as const;
/** Where EROFS, F2FS and Minix have their superblock. */
const SUPERBLOCK = KIB;

const UFS = { superblocks: [64 * KIB, 8 * KIB], oldSize: 36, fragmentSize: 52, size: 1080, magic: 1372 } as const;
const UFS1_MAGIC = 0x1_1954;
/** The second is NetBSD's, with extended attributes. */
const UFS2_MAGICS: readonly number[] = [0x1954_0119, 0x1901_2038];

/** The room that a digest takes in a verity tree, which is a power of two. */
const VERITY_DIGESTS: readonly (readonly [algorithm: string, length: number])[] = [
  ["sha1", 32],
  ["sha256", 32],
  ["sha384", 64],
  ["sha512", 64],
];

/** The volume that begins here, if it states its size. */
export function volumeSize(start: Uint8Array): DiskLayout | undefined {
  const layout = diskLayout(start);
  const isSized = layout !== undefined && layout.isPartitioned !== true && layout.minSize > 0;
  // Other filesystems may leave a Btrfs superblock of an earlier use in place, so it comes last.
  return inFirstSector(start) ?? verity(start) ?? (isSized ? layout : inSuperblock(start, layout === undefined));
}

function inFirstSector(head: Uint8Array): DiskLayout | undefined {
  if (head.length < SECTOR) return undefined;
  const view = viewOf(head);
  if (hasMagic(head, "XFSB"))
    return { name: "XFS filesystem", minSize: view.getUint32(4) * Number(view.getBigUint64(8)) };
  if (hasMagic(head, "hsqs") && view.getUint16(28, true) === 4)
    return { name: "squashfs filesystem", minSize: Number(view.getBigUint64(40, true)) };
  if (!hasMagic(head, "\x55\xaa", 510)) return undefined;
  if (hasMagic(head, "EXFAT   ", 3))
    return { name: "exFAT filesystem", minSize: Number(view.getBigUint64(72, true)) * 2 ** view.getUint8(108) };
  const sectorSize = view.getUint16(11, true);
  if (hasMagic(head, "NTFS    ", 3))
    return { name: "NTFS filesystem", minSize: Number(view.getBigUint64(40, true)) * sectorSize };
  if (!hasMagic(head, "FAT1", 54) && !hasMagic(head, "FAT32", 82)) return undefined;
  return { name: "FAT filesystem", minSize: (view.getUint16(19, true) || view.getUint32(32, true)) * sectorSize };
}

function inSuperblock(start: Uint8Array, isUnclaimed: boolean): DiskLayout | undefined {
  if (!isUnclaimed || start.length < 2 * SUPERBLOCK) return undefined;
  const view = viewOf(start.subarray(SUPERBLOCK));
  if (hasMagic(start, "\xe2\xe1\xf5\xe0", SUPERBLOCK))
    return { name: "EROFS filesystem", minSize: view.getUint32(36, true) * 2 ** view.getUint8(12) };
  if (hasMagic(start, "\x10\x20\xf5\xf2", SUPERBLOCK) && view.getUint32(16, true) === 12)
    return { name: "F2FS filesystem", minSize: Number(view.getBigUint64(36, true)) * 4 * KIB };
  if (start.length < BTRFS.deviceSize + 8 || !hasMagic(start, "_BHRfS_M", BTRFS.magic))
    return ufs(start) ?? minix3(start);
  // This device's size, since the filesystem may span several.
  return { name: "Btrfs filesystem", minSize: Number(viewOf(start).getBigUint64(BTRFS.deviceSize, true)) };
}

/** The superblock, and each level of hashes up to the one that fits in a block. */
function verity(start: Uint8Array): DiskLayout | undefined {
  const [, digest] = VERITY_DIGESTS.find(([algorithm]) => hasMagic(start, `${algorithm}\0`, 32)) ?? [];
  if (start.length < SECTOR || !hasMagic(start, "verity\0\0") || digest === undefined) return undefined;
  const blockSize = viewOf(start).getUint32(68, true);
  if (blockSize < SECTOR) return undefined;
  let blocks = 1;
  for (let level = Number(viewOf(start).getBigUint64(72, true)); level > 1; blocks += level)
    level = Math.ceil((level * digest) / blockSize);
  return { name: "verity tree", minSize: blocks * blockSize };
}

function ufs(start: Uint8Array): DiskLayout | undefined {
  // Under a BSD disk label, further filesystems may follow in the same partition.
  if (hasMagic(start, "WEV\x82", SECTOR)) return undefined;
  for (const at of UFS.superblocks.filter((one) => one + UFS.magic + 4 <= start.length)) {
    const view = viewOf(start.subarray(at));
    for (const isLittleEndian of [true, false]) {
      const magic = view.getUint32(UFS.magic, isLittleEndian);
      if (magic !== UFS1_MAGIC && !UFS2_MAGICS.includes(magic)) continue;
      const fragments =
        magic === UFS1_MAGIC
          ? view.getUint32(UFS.oldSize, isLittleEndian)
          : Number(view.getBigUint64(UFS.size, isLittleEndian));
      return { name: "UFS filesystem", minSize: fragments * view.getUint32(UFS.fragmentSize, isLittleEndian) };
    }
  }
  return undefined;
}

/** The magic has only two bytes, so the zone and block sizes must be plausible too. */
function minix3(start: Uint8Array): DiskLayout | undefined {
  const view = viewOf(start.subarray(SUPERBLOCK));
  const [blockSize, logZoneSize] = [view.getUint16(28, true), view.getUint16(12, true)];
  if (!hasMagic(start, "ZM", SUPERBLOCK + 24) || logZoneSize !== 0 || blockSize % KIB !== 0) return undefined;
  return { name: "Minix filesystem", minSize: view.getUint32(20, true) * blockSize };
}
