/**
 * Finds a disk's volumes, and what each says about its own size. It reads in ascending order, so a stream can feed it.
 */
import type { Parsing } from "../disk-format.ts";
import { hasMagic, isZero, SECTOR } from "../helpers/bytes.ts";
import { ISO_9660 } from "../identify/disk-layout.ts";
import { BOOT_SECTOR, knownVolume, VOLUME_PROBE_LENGTH } from "../identify/known-volume.ts";
import { volumeSize } from "../identify/volume-size.ts";
import { isBootPartition } from "./firmware.ts";
import { mbrEntries, readPartitionTable, type Partition } from "./partition-table.ts";

export interface Volume {
  /** The partition's range on the disk. */
  readonly start: number;
  readonly end: number;
  /** What it begins with. `blank` stands for zeros, and for a partition beyond the disk's end. */
  readonly content: "volume" | "boot code" | "blank" | "unknown";
  readonly isSwap: boolean;
  /** It has the type of swap, but not the signature, which bytes that were lost before it would have moved. */
  readonly lacksSwap?: boolean;
  /** Where its filesystem says that it ends on the disk. */
  readonly statedEnd: number | undefined;
  /** It holds only a boot loader. */
  readonly isBoot: boolean;
  /** Where the table of a logical partition ends. */
  readonly tableEnd?: number;
}

export interface DiskContents {
  readonly volumes: readonly Volume[];
  /** Where an ISO's files end, if only its run-out follows. */
  readonly filesEnd: number | undefined;
}

/** mkisofs appends 150 empty sectors, which a drive may not read back from a CD. */
const RUN_OUT = 150 * 2048;

const SWAP: readonly Partition["type"][] = [0x82, "0657FD6D-A4AB-43C4-84E5-0933C84B4F4F"];

const EXTENDED: readonly Partition["type"][] = [0x05, 0x0f, 0x85];

/** Ends a chain of logical partitions that loops. */
const MAX_LOGICAL_PARTITIONS = 128;

/** @param head the disk's first VOLUME_PROBE_LENGTH bytes */
export function* readContents(head: Uint8Array): Parsing<DiskContents> {
  const volumes = yield* readVolumes(head);
  const outer = volumeSize(head);
  const runOut = outer?.name === ISO_9660 ? outer.minSize - RUN_OUT : 0;
  const mayBeEmpty = runOut > head.length && volumes.every(({ start }) => start < runOut);
  return { volumes, filesEnd: mayBeEmpty && isZero(yield* read(runOut, RUN_OUT)) ? runOut : undefined };
}

/** Lists the partitions by their start, with logical ones in the place of their extended partition. */
function* readVolumes(head: Uint8Array): Parsing<Volume[]> {
  const { partitions = [], sectorSize = SECTOR } = readPartitionTable(head) ?? {};
  const volumes: Volume[] = [];
  for (const partition of partitions.toSorted((a, b) => a.startInSectors - b.startInSectors)) {
    if (EXTENDED.includes(partition.type)) volumes.push(...(yield* readLogical(partition)));
    else volumes.push(yield* readVolume(partition, 0, sectorSize));
  }
  return volumes;
}

/** @returns the extended partition itself if its chain of tables is broken, as it is in a cut disk */
function* readLogical({ startInSectors: first, sizeInSectors }: Partition): Parsing<Volume[]> {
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
  const [start, end] = [first * SECTOR, (first + sizeInSectors) * SECTOR];
  return [{ start, end, content: "volume", isSwap: false, statedEnd: undefined, isBoot: false }];
}

/** @param origin the sector from which the partition's start counts */
function* readVolume(partition: Partition, origin: number, sectorSize: number): Parsing<Volume> {
  const start = (origin + partition.startInSectors) * sectorSize;
  const length = partition.sizeInSectors * sectorSize;
  const bytes = yield* read(start, Math.min(length, VOLUME_PROBE_LENGTH));
  const stated = volumeSize(bytes);
  const content = stated === undefined ? contentOf(bytes) : "volume";
  return {
    start,
    end: start + length,
    content,
    isSwap: knownVolume(bytes) === "swap",
    lacksSwap: SWAP.includes(partition.type) && knownVolume(bytes) !== "swap",
    statedEnd: stated && start + stated.minSize,
    isBoot: isBootPartition(partition),
  };
}

function contentOf(start: Uint8Array): Volume["content"] {
  const name = knownVolume(start);
  if (name === undefined) return isZero(start) ? "blank" : "unknown";
  // The header of a Linux kernel can pass for a partition table.
  return name === BOOT_SECTOR || hasMagic(start, "HdrS", 514) ? "boot code" : "volume";
}

function* read(offset: number, length: number): Parsing<Uint8Array> {
  // A table may hold any number.
  return Number.isSafeInteger(offset + length) ? yield { offset, length, shortAtEnd: true } : new Uint8Array(0);
}
