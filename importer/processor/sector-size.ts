/**
 * Checks that the disk's partition table suits the target. A table counts in sectors, so with another sector
 * size its partitions are not found.
 */
import { HEAD_LENGTH, type Warning } from "../../formats/disk-format.ts";
import { likelySectorSize, readPartitionTable } from "../../formats/partitions/partition-table.ts";
import type { Target } from "../targets/target.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";

/**
 * Reports a partition table that was made for another sector size than the target's. That is only a note for a
 * file, and for a table of 512-byte sectors, which a VM gets by default on any storage. Called once the disk is written.
 */
export function sectorSizeWarnings(target: Target, virtualSize: number): Warning[] {
  if (!target.keepsData) return [];
  const isFile = target.guestSectorSize === undefined;
  const usual = target.guestSectorSize ?? SECTOR;
  const head = new Uint8Array(Math.min(HEAD_LENGTH, virtualSize));
  const table = readPartitionTable(head.subarray(0, target.readAt(head, 0)));
  const sectorSize = table && likelySectorSize(table, virtualSize);
  if (table === undefined || sectorSize === undefined || sectorSize === usual) return [];
  const claim = table.scheme === "gpt" ? "GPT is" : "MBR appears to be";
  const fact = isFile
    ? `a virtual machine gets ${usual}-byte sectors from a file by default`
    : `${target.name} has ${usual}-byte sectors`;
  const message =
    `the disk's ${claim} for ${sectorSize}-byte sectors, but ${fact}; ` +
    `its partitions are found only by a virtual machine that is given ${sectorSize}-byte sectors`;
  return [{ code: "SECTOR_SIZE_DIFFERS", message, ...((isFile || sectorSize === SECTOR) && { severity: "note" }) }];
}
