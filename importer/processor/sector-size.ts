/**
 * Checks that the disk's partition table suits the target. A table counts in sectors, so with another sector
 * size its partitions are not found.
 */
import { HEAD_LENGTH, type Warning } from "../../formats/disk-format.ts";
import { likelySectorSize, readPartitionTable } from "../../formats/partitions/partition-table.ts";
import type { Target } from "../targets/target.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";

/** The sector size that the output's file states. Called once the disk is written. */
export async function statedSectorSize(target: Target, virtualSize: number): Promise<number> {
  const [usual = SECTOR, ...others] = target.format?.sectorSizes ?? [];
  const found = others.length > 0 ? (await tableOn(target, virtualSize))?.sectorSize : undefined;
  return others.find((one) => one === found) ?? usual;
}

/**
 * Reports a partition table that was made for another sector size than the target's. That is only a note if the VM's
 * configuration decides, and for a table of 512-byte sectors, which a VM gets by default on any storage. Called once the disk is written.
 * @param head the disk's first bytes, if the target cannot be read back
 */
export async function sectorSizeWarnings(target: Target, virtualSize: number, head?: Uint8Array): Promise<Warning[]> {
  const { format, guestSectorSize } = target;
  const possible = guestSectorSize === undefined ? format?.sectorSizes : [guestSectorSize];
  const table = await tableOn(target, virtualSize, possible && head);
  if (table === undefined || (possible ?? [SECTOR]).includes(table.sectorSize)) return [];
  const { scheme, sectorSize } = table;
  const claim = scheme === "gpt" ? "GPT is" : "MBR appears to be";
  const fact =
    possible === undefined
      ? `a virtual machine gets ${SECTOR}-byte sectors from a file by default`
      : `${format === undefined ? target.name : `a ${format.title}`} has ${possible[0]}-byte sectors`;
  const message =
    `the disk's ${claim} for ${sectorSize}-byte sectors, but ${fact}; ` +
    `its partitions are found only by a virtual machine that is given ${sectorSize}-byte sectors`;
  const isNote = possible === undefined || sectorSize === SECTOR;
  return [{ code: "SECTOR_SIZE_DIFFERS", message, ...(isNote && { severity: "note" }) }];
}

async function tableOn(
  target: Target,
  virtualSize: number,
  kept?: Uint8Array,
): Promise<{ scheme: string; sectorSize: number } | undefined> {
  const head = new Uint8Array(Math.min(HEAD_LENGTH, virtualSize));
  if (target.keepsData) await target.readAt(head, 0);
  else head.set(kept?.subarray(0, head.length) ?? []);
  const table = readPartitionTable(head);
  const sectorSize = table && likelySectorSize(table, virtualSize);
  return table === undefined || sectorSize === undefined ? undefined : { scheme: table.scheme, sectorSize };
}
