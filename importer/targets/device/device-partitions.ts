/**
 * Updates what a device keeps of its old partition table: the backup GPT, and the kernel's list of partitions.
 */
import fs from "node:fs";
import type { Warning } from "../../../formats/disk-format.ts";
import { readGptHeader, readPartitionTable, SECTOR_SIZES } from "../../../formats/partitions/partition-table.ts";
import { deviceFolder, type Kernel } from "../../system/kernel.ts";
import { partitionsOf } from "../../system/device-use.ts";

export const MAX_SECTOR_SIZE = Math.max(...SECTOR_SIZES);

/**
 * @param tail the device's last bytes
 * @returns the last sector, if it is the header of a backup GPT for this device
 */
export function findBackupGpt(tail: Uint8Array, capacity: number): Uint8Array | undefined {
  return SECTOR_SIZES.filter((size) => size <= tail.length)
    .map((size) => tail.subarray(-size))
    .find((sector) => readGptHeader(sector)?.ownSector === capacity / sector.length - 1);
}

/** Whether `sector` is the backup header of a disk's primary GPT. @param head the disk's first bytes */
export function isBackupOf(sector: Uint8Array, head: Uint8Array): boolean {
  const [backup, primary] = [readGptHeader(sector), readPartitionTable(head)?.gpt];
  return backup !== undefined && primary?.otherSector === backup.ownSector && primary.entriesCrc === backup.entriesCrc;
}

export interface WrittenDevice {
  readonly fd: number;
  readonly name: string;
  readonly rdev: number;
  /** The new disk's first bytes. */
  readonly head: Uint8Array;
}

/** Asks the kernel to reread the partition table. Returns a warning if the kernel's partitions stay out of date. */
export function rereadPartitions({ fd, name, rdev, head }: WrittenDevice, kernel: Kernel | undefined): Warning[] {
  const folder = deviceFolder(rdev);
  const errno = kernel === undefined ? "no native calls" : kernel.rereadPartitions(fd);
  // EINVAL: the kernel keeps no partitions for this device.
  if (errno === undefined || errno === "EINVAL" || !canHavePartitions(folder)) return [];
  if (partitionsOf(folder).length === 0 && readPartitionTable(head) === undefined) return [];
  const message = `the kernel did not reread the partitions of ${name} (${errno}); run partprobe before you use them`;
  return [{ code: "PARTITIONS_NOT_REREAD", message }];
}

/** In sysfs, a partition has no `ext_range`, and a logical volume has an `ext_range` of 1. */
function canHavePartitions(folder: string): boolean {
  try {
    return Number(fs.readFileSync(`${folder}/ext_range`, "latin1")) > 1;
  } catch {
    return false;
  }
}
