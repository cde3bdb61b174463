/**
 * Checks that the disk's partition table suits the target device. A table counts in sectors, so with another sector
 * size its partitions are not found.
 */
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { likelySectorSize, readPartitionTable } from "../../formats/partitions/partition-table.ts";
import type { Target } from "../targets/target.ts";

/** Warns if the partition table was made for another sector size than the device's. Called once the disk is written. */
export function sectorSizeWarnings(target: Target, virtualSize: number): Warning[] {
  if (target.kind !== "block-device") return [];
  const head = new Uint8Array(Math.min(HEAD_LENGTH, virtualSize));
  const table = readPartitionTable(head.subarray(0, target.readAt(head, 0)));
  const sectorSize = table && likelySectorSize(table, virtualSize);
  if (table === undefined || sectorSize === undefined || sectorSize === target.sectorSize) return [];
  const claim = table.scheme === "gpt" ? "GPT is" : "MBR appears to be";
  const message =
    `the disk's ${claim} for ${sectorSize}-byte sectors, but ${target.name} has ${target.sectorSize}-byte sectors; ` +
    `its partitions are found only by a virtual machine that is given ${sectorSize}-byte sectors`;
  return [{ code: "SECTOR_SIZE_DIFFERS", message }];
}
