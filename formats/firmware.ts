/**
 * The firmware that a disk can boot with, judged by its partition table. It is only a hint: no boot loader is looked for.
 */
import { mbrEntries, readPartitionTable } from "./partition-table.ts";
import type { Partition } from "./partition-table.ts";

export const FIRMWARES = ["uefi", "bios", "both", "unknown"] as const;

export type Firmware = (typeof FIRMWARES)[number];

/** Holds a usual GPT with 4096-byte sectors. */
export const TABLE_LENGTH = 24 * 1024;

const EFI_SYSTEM: readonly Partition["type"][] = [0xef, "C12A7328-F81F-11D2-BA4B-00A0C93EC93B"];

/** Where GRUB and FreeBSD keep their code for a BIOS. */
const BIOS_BOOT: readonly Partition["type"][] = [
  "21686148-6449-6E6F-744E-656564454649",
  "83BD6B9D-7F41-11DC-BE0B-001560B84F0F",
];

/** @param head the disk's first TABLE_LENGTH bytes */
export function firmwareOf(head: Uint8Array): Firmware {
  const table = readPartitionTable(head);
  const partitions = table?.scheme === "gpt" ? table.partitions : mbrEntries(head);
  // Tools also mark an EFI system partition as bootable.
  const others = partitions.filter(({ type }) => !EFI_SYSTEM.includes(type));
  const hasBios = others.some(({ type, isActive }) => isActive || BIOS_BOOT.includes(type));
  if (others.length < partitions.length) return hasBios ? "both" : "uefi";
  return hasBios ? "bios" : "unknown";
}
