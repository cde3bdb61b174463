/**
 * What a new disk means for the partition tables of its device: the old backup GPT, and the kernel's copy.
 */
import fs from "node:fs";
import type { Warning } from "../../formats/disk-format.ts";
import { readGptHeader, readPartitionTable, SECTOR_SIZES } from "../../formats/partition-table.ts";
import { deviceFolder } from "../system/kernel.ts";
import type { Kernel } from "../system/kernel.ts";
import { partitionsOf } from "./device-use.ts";

/**
 * Finds the header of a backup GPT that does not belong to the new disk. Firmware and partitioning tools would restore
 * the old table from it.
 * @param tail the device's last bytes, as far as they lie behind the new disk
 * @param head the new disk's first bytes
 * @returns its sector, as a part of `tail`
 */
export function staleBackupGpt(tail: Uint8Array, capacity: number, head: Uint8Array): Uint8Array | undefined {
  for (const sectorSize of SECTOR_SIZES.filter((size) => size <= tail.length)) {
    const sector = tail.subarray(-sectorSize);
    const backup = readGptHeader(sector);
    if (backup?.ownSector !== capacity / sectorSize - 1) continue;
    // An image of this device that was cut after its last partition.
    const primary = readPartitionTable(head)?.gpt;
    const isOwn = primary?.otherSector === backup.ownSector && primary.entriesCrc === backup.entriesCrc;
    return isOwn ? undefined : sector;
  }
  return undefined;
}

export interface WrittenDevice {
  readonly fd: number;
  readonly name: string;
  readonly rdev: number;
  /** The new disk's first bytes. */
  readonly head: Uint8Array;
}

/** Returns a warning if the kernel's partitions are now out of date. */
export function rereadPartitions({ fd, name, rdev, head }: WrittenDevice, kernel: Kernel | undefined): Warning[] {
  const folder = deviceFolder(rdev);
  const errno = kernel === undefined ? "no native calls" : kernel.rereadPartitions(fd);
  // EINVAL: the kernel keeps no partitions for this device.
  if (errno === undefined || errno === "EINVAL" || !canHavePartitions(folder)) return [];
  if (partitionsOf(folder).length === 0 && readPartitionTable(head) === undefined) return [];
  const message = `the kernel did not reread the partitions of ${name} (${errno}); run partprobe before you use them`;
  return [{ code: "PARTITIONS_NOT_REREAD", message }];
}

/** A partition has no such attribute, and a logical volume has room for itself only. */
function canHavePartitions(folder: string): boolean {
  try {
    return Number(fs.readFileSync(`${folder}/ext_range`, "latin1")) > 1;
  } catch {
    return false;
  }
}
