/**
 * The firmware that a disk can boot with, judged by its partition table or boot catalog. It is only a hint: no boot loader is looked for.
 */
import { bootPlatforms, CATALOG_LENGTH, catalogOffset, PLATFORM } from "./el-torito.ts";
import { mbrEntries, readPartitionTable, type Partition } from "./partition-table.ts";

export const FIRMWARES = ["uefi", "bios", "both", "unknown"] as const;

export type Firmware = (typeof FIRMWARES)[number];

/** Holds an ISO's boot record, and the GPT of up to 248 entries before it. */
export const TABLE_LENGTH = 36 * 1024;

const EFI_SYSTEM: readonly Partition["type"][] = [0xef, "C12A7328-F81F-11D2-BA4B-00A0C93EC93B"];

/** Where GRUB and FreeBSD keep their code for a BIOS. */
const BIOS_BOOT: readonly Partition["type"][] = [
  "21686148-6449-6E6F-744E-656564454649",
  "83BD6B9D-7F41-11DC-BE0B-001560B84F0F",
];

export function isBootPartition({ type }: Partition): boolean {
  return EFI_SYSTEM.includes(type) || BIOS_BOOT.includes(type);
}

/** @param readAt reads the disk, and returns the number of bytes */
export function readFirmware(readAt: (into: Uint8Array, offset: number) => number): Firmware {
  const read = (offset: number, length: number): Uint8Array => {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, readAt(bytes, offset));
  };
  const head = read(0, TABLE_LENGTH);
  const offset = catalogOffset(head);
  return firmwareOf(head, offset === undefined ? undefined : read(offset, CATALOG_LENGTH));
}

/**
 * @param head the disk's first TABLE_LENGTH bytes
 * @param catalog an ISO's boot catalog
 */
export function firmwareOf(head: Uint8Array, catalog: Uint8Array = new Uint8Array(0)): Firmware {
  const platforms = bootPlatforms(catalog);
  const table = readPartitionTable(head);
  const partitions = table?.scheme === "gpt" ? table.partitions : mbrEntries(head);
  // Tools also mark an EFI system partition as bootable.
  const others = partitions.filter(({ type }) => !EFI_SYSTEM.includes(type));
  const hasBios =
    platforms.includes(PLATFORM.bios) || others.some(({ type, isActive }) => isActive || BIOS_BOOT.includes(type));
  if (platforms.includes(PLATFORM.uefi) || others.length < partitions.length) return hasBios ? "both" : "uefi";
  return hasBios ? "bios" : "unknown";
}
