/**
 * Finds a disk's volumes, and what each says about its own size. It reads in ascending order, so a stream can feed it.
 */
import type { Parsing } from "../disk-format.ts";
import { isZero, SECTOR } from "../helpers/bytes.ts";
import { knownVolume, VOLUME_PROBE_LENGTH } from "../identify/known-volume.ts";
import { volumeSize } from "../identify/required-size.ts";
import { isBootPartition } from "./firmware.ts";
import { mbrEntries, readPartitionTable, type Partition } from "./partition-table.ts";

export interface Volume {
  /** The partition's range on the disk. */
  readonly start: number;
  readonly end: number;
  /** `known`: it begins with a signature. `blank`: it begins with zeros, or lies beyond the disk's end. */
  readonly content: "known" | "blank" | "unknown";
  /** Where its filesystem says that it ends on the disk. */
  readonly statedEnd: number | undefined;
  /** It holds only a boot loader. */
  readonly isBoot: boolean;
  /** Where the table of a logical partition ends. */
  readonly tableEnd?: number;
}

const EXTENDED: readonly Partition["type"][] = [0x05, 0x0f, 0x85];

/** Ends a chain of logical partitions that loops. */
const MAX_LOGICAL_PARTITIONS = 128;

/**
 * Lists the partitions by their start, with logical ones in the place of their extended partition.
 * @param head the disk's first VOLUME_PROBE_LENGTH bytes
 */
export function* readVolumes(head: Uint8Array): Parsing<Volume[]> {
  const { partitions = [], sectorSize = SECTOR } = readPartitionTable(head) ?? {};
  const volumes: Volume[] = [];
  for (const partition of partitions.toSorted((a, b) => a.startInSectors - b.startInSectors)) {
    const logical = EXTENDED.includes(partition.type) ? yield* readLogical(partition) : undefined;
    volumes.push(...(logical ?? [yield* readVolume(partition, 0, sectorSize)]));
  }
  return volumes;
}

/** @returns undefined if the chain of tables is broken, as it is in a cut disk */
function* readLogical({ startInSectors: first }: Partition): Parsing<Volume[] | undefined> {
  const volumes: Volume[] = [];
  for (let table = first, count = 0; count < MAX_LOGICAL_PARTITIONS; count++) {
    const sector = yield* read(table * SECTOR, SECTOR);
    if (sector.length < SECTOR) break;
    const entries = mbrEntries(sector);
    const logical = entries.find(({ type }) => !EXTENDED.includes(type));
    const link = entries.find(({ type }) => EXTENDED.includes(type));
    if (logical !== undefined)
      volumes.push({ ...(yield* readVolume(logical, table, SECTOR)), tableEnd: (table + 1) * SECTOR });
    if (link === undefined) return volumes;
    table = first + link.startInSectors;
  }
  return undefined;
}

/** @param origin the sector from which the partition's start counts */
function* readVolume(partition: Partition, origin: number, sectorSize: number): Parsing<Volume> {
  const start = (origin + partition.startInSectors) * sectorSize;
  const length = partition.sizeInSectors * sectorSize;
  const bytes = yield* read(start, Math.min(length, VOLUME_PROBE_LENGTH));
  const stated = volumeSize(bytes);
  const unsigned = isZero(bytes) ? "blank" : "unknown";
  return {
    start,
    end: start + length,
    content: knownVolume(bytes) === undefined ? unsigned : "known",
    statedEnd: stated && start + stated.minSize,
    isBoot: isBootPartition(partition),
  };
}

function* read(offset: number, length: number): Parsing<Uint8Array> {
  // A table may hold any number.
  return Number.isSafeInteger(offset + length) ? yield { offset, length, shortAtEnd: true } : new Uint8Array(0);
}
