/**
 * The size that a raw disk's own partition table or filesystem requires. A shorter image is probably truncated.
 */
import { hasMagic, KIB, SECTOR, viewOf } from "../helpers/bytes.ts";
import { readPartitionTable } from "../partitions/partition-table.ts";
import { diskLayout, type DiskLayout } from "./disk-layout.ts";

const BTRFS = { magic: 64 * KIB + 64, deviceSize: 64 * KIB + 209 } as const;
/** Where EROFS and F2FS have their superblock. */
const SUPERBLOCK = KIB;

/**
 * A GPT's backup copy is not required: image builders often cut a disk after its last partition.
 * @param head the first 64 KiB of the file, or all of it; Btrfs needs VOLUME_PROBE_LENGTH
 */
export function requiredSize(head: Uint8Array): DiskLayout | undefined {
  const table = readPartitionTable(head);
  const layout = diskLayout(head);
  if (table === undefined || table.end === 0) return volumeSize(head) ?? layout;
  // A hybrid ISO has both a volume and partitions.
  if (layout !== undefined && layout.isPartitioned !== true && layout.minSize > table.end) return layout;
  return { name: table.scheme === "gpt" ? "GPT" : "partition table", minSize: table.end };
}

/** The filesystem that begins here, if it states its size. */
export function volumeSize(start: Uint8Array): DiskLayout | undefined {
  const layout = diskLayout(start);
  const isSized = layout !== undefined && layout.isPartitioned !== true && layout.minSize > 0;
  // Other filesystems may leave a Btrfs superblock of an earlier use in place, so it comes last.
  return inFirstSector(start) ?? (isSized ? layout : inSuperblock(start, layout === undefined));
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
  if (start.length < BTRFS.deviceSize + 8 || !hasMagic(start, "_BHRfS_M", BTRFS.magic)) return undefined;
  // This device's size, since the filesystem may span several.
  return { name: "Btrfs filesystem", minSize: Number(viewOf(start).getBigUint64(BTRFS.deviceSize, true)) };
}
