/**
 * Positive evidence of a raw disk: a partition table, an ISO 9660 descriptor, or a volume's superblock.
 */
import { hasMagic, SECTOR, viewOf } from "../helpers/bytes.ts";

export interface DiskLayout {
  readonly name: string;
  /** The minimum disk size in bytes that the layout implies; 0 if unknown. */
  readonly minSize: number;
  readonly isPartitioned?: true;
}

export const ISO_9660 = "ISO 9660 volume";

const MBR_ENTRIES = [446, 462, 478, 494];
const GPT_PROTECTIVE = 0xee;
const ISO_DESCRIPTOR = 32_768;
const EXT_SUPERBLOCK = 1024;

const VOLUMES = [
  ["XFS", 0, "XFSB"],
  ["NTFS", 3, "NTFS    "],
  ["exFAT", 3, "EXFAT   "],
  ["LVM", 512, "LABELONE"],
  ["LUKS", 0, "LUKS\xba\xbe"],
  ["swap", 4086, "SWAPSPACE2"],
  ["UDF", ISO_DESCRIPTOR + 1, "BEA01"],
] as const;

/** @param head the first 64 KiB of the file, or all of it */
export function diskLayout(head: Uint8Array): DiskLayout | undefined {
  const [volume] = VOLUMES.find(([, at, magic]) => hasMagic(head, magic, at)) ?? [];
  return iso9660(head) ?? gpt(head) ?? (volume && { name: volume, minSize: 0 }) ?? mbr(head) ?? ext(head);
}

/**
 * The evidence outweighs a magic number, which may be stale bytes or boot code. A fast compressor can leave a disk's own
 * signature at the same offset by chance, but never a long run of zeros beside it.
 */
export function isCertainlyDisk(head: Uint8Array): boolean {
  return diskLayout(head) !== undefined && Buffer.from(head.subarray(0, 4096)).includes(Buffer.alloc(128));
}

function iso9660(head: Uint8Array): DiskLayout | undefined {
  if (head.length < ISO_DESCRIPTOR + 2048 || !hasMagic(head, "CD001", ISO_DESCRIPTOR + 1)) return undefined;
  const view = viewOf(head.subarray(ISO_DESCRIPTOR));
  return { name: ISO_9660, minSize: view.getUint32(80, true) * view.getUint16(128, true) };
}

function gpt(head: Uint8Array): DiskLayout | undefined {
  const sector = [SECTOR, 4096].find((at) => head.length >= at + 92 && hasMagic(head, "EFI PART", at));
  if (sector === undefined || (sector > SECTOR && !hasMagic(head, "\x55\xaa", 510))) return undefined;
  const backupHeader = Number(viewOf(head).getBigUint64(sector + 32, true));
  return { name: "GPT", minSize: (backupHeader + 1) * sector, isPartitioned: true };
}

function mbr(head: Uint8Array): DiskLayout | undefined {
  if (!hasMagic(head, "\x55\xaa", 510) || MBR_ENTRIES.some((at) => head[at] !== 0 && head[at] !== 0x80))
    return undefined;
  const view = viewOf(head);
  const used = MBR_ENTRIES.filter((at) => head[at + 4] !== 0 && view.getUint32(at + 12, true) > 0);
  const ends = used.map((at) =>
    head[at + 4] === GPT_PROTECTIVE ? 0 : view.getUint32(at + 8, true) + view.getUint32(at + 12, true),
  );
  return used.length === 0
    ? undefined
    : { name: "partition table", minSize: Math.max(...ends) * SECTOR, isPartitioned: true };
}

function ext(head: Uint8Array): DiskLayout | undefined {
  if (head.length < 2 * EXT_SUPERBLOCK || !hasMagic(head, "\x53\xef", EXT_SUPERBLOCK + 56)) return undefined;
  const view = viewOf(head.subarray(EXT_SUPERBLOCK));
  const [blocks, logBlockSize, revision] = [
    view.getUint32(4, true),
    view.getUint32(24, true),
    view.getUint32(76, true),
  ];
  return logBlockSize > 6 || revision > 1
    ? undefined
    : { name: "ext filesystem", minSize: blocks * 2 ** (10 + logBlockSize) };
}
