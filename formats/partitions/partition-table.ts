/**
 * The partition table of a raw disk: MBR or GPT.
 *
 * The bytes are the guest's, so nothing here throws: what is not a valid table is not a table.
 * @see UEFI Specification, chapter 5, "GUID Partition Table (GPT) Disk Layout"
 */
import { crc32 } from "node:zlib";
import { hasMagic, isZero, viewOf } from "../helpers/bytes.ts";
import { guidAt } from "../helpers/guid.ts";

/** The logical sector sizes for which a GPT is looked for. */
export const SECTOR_SIZES: readonly number[] = [512, 4096, 1024, 2048];

export interface Partition {
  readonly startInSectors: number;
  readonly sizeInSectors: number;
  /** A byte in an MBR, and a GUID in a GPT. */
  readonly type: number | string;
  /** Marked as bootable for a BIOS. */
  readonly isActive: boolean;
}

export interface PartitionTable {
  readonly scheme: "mbr" | "gpt";
  /** An MBR does not record it, and gets 512, the smallest. See `likelySectorSize`. */
  readonly sectorSize: number;
  /** In table order. An extended partition stands for its logical ones. Empty if a GPT's entries are unreadable. */
  readonly partitions: readonly Partition[];
  /** The end of the last partition in bytes, or 0. A hostile table may put it above 2^53. */
  readonly end: number;
  readonly gpt: GptHeader | undefined;
}

export interface GptHeader {
  /** The sector of this header: 1 for the primary one. */
  readonly ownSector: number;
  /** The sector of the other header. The backup is in the last sector of the disk that the table was made for. */
  readonly otherSector: number;
  readonly entriesSector: number;
  readonly entryCount: number;
  readonly entryLength: number;
  readonly entriesCrc: number;
}

const MBR = { entries: 446, entryLength: 16, entryCount: 4, signature: 510, length: 512 } as const;
const MBR_ENTRY = { status: 0, type: 4, start: 8, size: 12 } as const;
const ACTIVE = 0x80;
const PROTECTIVE = 0xee;

const GPT = { length: 12, crc: 16, own: 24, other: 32, entries: 72, count: 80, entry: 84, entriesCrc: 88 } as const;
const GPT_ENTRY = { typeLength: 16, first: 32, last: 40, attributes: 48 } as const;
const LEGACY_BIOS_BOOTABLE = 0x04;
const MIN_GPT_HEADER_LENGTH = 92;
const MIN_GPT_ENTRY_LENGTH = 128;

/** Partitioning tools start the first partition at 1 MiB. */
const FIRST_START_OF_4096 = 256;

/** @param head the disk's first bytes; 64 KiB hold every usual table */
export function readPartitionTable(head: Uint8Array): PartitionTable | undefined {
  const entries = mbrEntries(head).filter(({ type }) => type !== 0);
  // As in Linux, a GPT after an ordinary MBR is a leftover.
  if (entries.length > 0 && entries.every(({ type }) => type !== PROTECTIVE))
    return tableOf(MBR.length, entries, undefined);
  for (const sectorSize of SECTOR_SIZES) {
    const header = readGptHeader(head.subarray(sectorSize, 2 * sectorSize));
    if (header?.ownSector === 1) return tableOf(sectorSize, gptPartitions(head, header, sectorSize), header);
  }
  return undefined;
}

/** A primary or backup header, if its CRC is right. */
export function readGptHeader(sector: Uint8Array): GptHeader | undefined {
  if (sector.length < MIN_GPT_HEADER_LENGTH || !hasMagic(sector, "EFI PART")) return undefined;
  const view = viewOf(sector);
  const length = view.getUint32(GPT.length, true);
  if (length < MIN_GPT_HEADER_LENGTH || length > sector.length) return undefined;
  const summed = Uint8Array.from(sector.subarray(0, length)).fill(0, GPT.crc, GPT.crc + 4);
  if (crc32(summed) !== view.getUint32(GPT.crc, true)) return undefined;
  return {
    ownSector: sectorAt(view, GPT.own),
    otherSector: sectorAt(view, GPT.other),
    entriesSector: sectorAt(view, GPT.entries),
    entryCount: view.getUint32(GPT.count, true),
    entryLength: view.getUint32(GPT.entry, true),
    entriesCrc: view.getUint32(GPT.entriesCrc, true),
  };
}

/** The sector size that a table was made for. For an MBR it is inferred, and undefined if both 512 and 4096 are plausible. */
export function likelySectorSize(table: PartitionTable, diskSize: number): number | undefined {
  if (table.scheme === "gpt") return table.sectorSize;
  if ((table.end / table.sectorSize) * 4096 > diskSize) return 512;
  const firstStart = Math.min(...table.partitions.map(({ startInSectors }) => startInSectors));
  return firstStart === FIRST_START_OF_4096 ? 4096 : undefined;
}

function tableOf(sectorSize: number, partitions: readonly Partition[], gpt: GptHeader | undefined): PartitionTable {
  const endInSectors = partitions.reduce((end, one) => Math.max(end, one.startInSectors + one.sizeInSectors), 0);
  return { scheme: gpt === undefined ? "mbr" : "gpt", sectorSize, partitions, end: endInSectors * sectorSize, gpt };
}

/** Includes entries of the unused type 0, with which a hybrid ISO marks itself as bootable. */
export function mbrEntries(head: Uint8Array): Partition[] {
  if (!hasMagic(head, "\x55\xaa", MBR.signature)) return [];
  const view = viewOf(head);
  const entries = [];
  for (let index = 0; index < MBR.entryCount; index++) {
    const at = MBR.entries + index * MBR.entryLength;
    // A filesystem's boot sector has the same signature, and code or text here.
    if ((view.getUint8(at + MBR_ENTRY.status) & ~ACTIVE) !== 0) return [];
    const type = view.getUint8(at + MBR_ENTRY.type);
    const startInSectors = view.getUint32(at + MBR_ENTRY.start, true);
    const sizeInSectors = view.getUint32(at + MBR_ENTRY.size, true);
    const isActive = view.getUint8(at + MBR_ENTRY.status) === ACTIVE;
    if (sizeInSectors > 0) entries.push({ type, isActive, startInSectors, sizeInSectors });
  }
  return entries;
}

/** The length of `head` bounds the loop. */
function gptPartitions(head: Uint8Array, header: GptHeader, sectorSize: number): Partition[] {
  const { entriesSector, entryCount, entryLength, entriesCrc } = header;
  const start = entriesSector * sectorSize;
  const end = start + entryCount * entryLength;
  if (entryLength < MIN_GPT_ENTRY_LENGTH || end > head.length) return [];
  if (crc32(head.subarray(start, end)) !== entriesCrc) return [];
  const view = viewOf(head);
  const partitions: Partition[] = [];
  for (let at = start; at < end; at += entryLength) {
    if (isZero(head, at, at + GPT_ENTRY.typeLength)) continue;
    const startInSectors = sectorAt(view, at + GPT_ENTRY.first);
    const sizeInSectors = sectorAt(view, at + GPT_ENTRY.last) + 1 - startInSectors;
    const isActive = (view.getUint8(at + GPT_ENTRY.attributes) & LEGACY_BIOS_BOOTABLE) !== 0;
    if (sizeInSectors > 0) partitions.push({ type: guidAt(head, at), isActive, startInSectors, sizeInSectors });
  }
  return partitions;
}

/** Rounded above 2^53, which is beyond every disk. */
function sectorAt(view: DataView, at: number): number {
  return Number(view.getBigUint64(at, true));
}
