/**
 * A seSparse extent (`-sesparse.vmdk`), in which ESXi keeps a snapshot on VMFS 6 or of a disk above 2 TiB.
 *
 * VMware publishes no specification. The layout is as QEMU's block/vmdk.c reads it, and like QEMU this accepts only the
 * one known version and geometry. The header gives the regions in sectors. Directory and tables have little-endian
 * 64-bit entries: the top four bits are a type, and the rest is the number of a table or a grain in its region.
 */
import { HostBitmap } from "../parsing/alias-check.ts";
import { hasMagic, hex, isZero, KIB, SECTOR, TIB, viewOf } from "../helpers/bytes.ts";
import type { DiskImage, Extent, Parsing } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { ExtentList } from "../parsing/extent-list.ts";
import { PagedTable } from "../parsing/paged-table.ts";
import { bytesOf } from "./sparse-header.ts";

export const SE_SPARSE_MAGIC = "\xbe\xba\xfe\xca\0\0\0\0"; // the 64-bit number 0xcafebabe
const VOLATILE_MAGIC = "\xfe\xca\xfe\xca\0\0\0\0";
const VERSION = 0x2_0000_0001n;

const MAX_VIRTUAL_SIZE = 64 * TIB;
const GRAIN_SIZE = 4 * KIB;
const ENTRY_LENGTH = 8;
const ENTRIES_PER_TABLE = 4096;
const TABLE_LENGTH = ENTRIES_PER_TABLE * ENTRY_LENGTH;
const TABLE_COVERAGE = ENTRIES_PER_TABLE * GRAIN_SIZE;

/** The high half of a directory entry that has a table. */
const TABLE_ALLOCATED = 0x1000_0000;
const GRAIN_UNMAPPED = 1;
const GRAIN_ZERO = 2;
const GRAIN_ALLOCATED = 3;

interface Region {
  readonly offset: number;
  readonly length: number;
}

/** @throws FormatError */
export function* openSeSparse(hostSize: number): Parsing<DiskImage> {
  const bytes = yield { offset: 0, length: SECTOR };
  if (!hasMagic(bytes, SE_SPARSE_MAGIC)) throw new FormatError("FORMAT_INVALID", "the extent is not a seSparse file");
  const view = viewOf(bytes);
  const field = (at: number, name: string): number => bytesOf(view, at, `seSparse ${name}`);
  const region = (at: number, name: string): Region => {
    const [offset, length] = [field(at, `${name} offset`), field(at + 8, `${name} size`)];
    if (offset < SECTOR || offset + length > hostSize) throw corrupt(`${name} at ${hex(offset)} lies outside the file`);
    return { offset, length };
  };
  const isKnown =
    view.getBigUint64(8, true) === VERSION &&
    field(24, "grain size") === GRAIN_SIZE &&
    field(32, "grain table size") === TABLE_LENGTH &&
    isZero(bytes, 40, 80) && // flags and reserved fields
    isZero(bytes, 208);
  if (!isKnown) {
    throw new FormatError("FORMAT_UNSUPPORTED", "the seSparse extent has an unknown version, geometry or flag", {
      remedy: "Clone the disk first: vmkfstools -i <disk> <new disk>.",
    });
  }
  const virtualSize = field(16, "capacity");
  if (virtualSize > MAX_VIRTUAL_SIZE)
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `the seSparse capacity of ${virtualSize} bytes exceeds 64 TiB`);
  const [directory, tables] = [region(128, "grain directory"), region(144, "grain table region")];
  const grainsAt = field(192, "grain offset");
  if (grainsAt < tables.offset + tables.length) throw corrupt("grains overlap the grain tables");
  if (directory.length < Math.ceil(virtualSize / TABLE_COVERAGE) * ENTRY_LENGTH)
    throw corrupt("grain directory is too short for the disk");
  checkJournal(yield { offset: region(80, "volatile header").offset, length: SECTOR });
  return new SeSparseImage(virtualSize, directory, tables, { offset: grainsAt, length: hostSize - grainsAt });
}

function checkJournal(volatileHeader: Uint8Array): void {
  if (!hasMagic(volatileHeader, VOLATILE_MAGIC)) throw corrupt("volatile header has no signature");
  if (!isZero(volatileHeader, 24, 32)) {
    throw new FormatError("FORMAT_UNSUPPORTED", "the seSparse extent has a journal that must be replayed", {
      remedy: "Shut the VM down and copy its files again, or clone the disk: vmkfstools -i <disk> <new disk>.",
    });
  }
}

class SeSparseImage implements DiskImage {
  readonly format = "vmdk";
  readonly virtualSize: number;
  readonly features = ["seSparse"];
  readonly warnings = [];
  readonly exclusiveBlockSize = GRAIN_SIZE;
  /** Each 64-bit entry is two of these tables' entries, the low half first. */
  readonly #directory: PagedTable;
  readonly #tables: PagedTable;
  readonly #tableCount: number;
  readonly #grains: Region;
  #isChecked = false;

  constructor(virtualSize: number, directory: Region, tables: Region, grains: Region) {
    const paged = ({ offset, length }: Region): PagedTable =>
      new PagedTable({ hostOffset: offset, entryCount: length / 4, littleEndian: true });
    this.virtualSize = virtualSize;
    this.#directory = paged(directory);
    this.#tables = paged(tables);
    this.#tableCount = Math.floor(tables.length / TABLE_LENGTH);
    this.#grains = grains;
  }

  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    if (!this.#isChecked) yield* this.#checkDirectory();
    const list = new ExtentList({ start: offset, end: offset + length });
    let grain = Math.floor(offset / GRAIN_SIZE);
    const endGrain = Math.ceil((offset + length) / GRAIN_SIZE);
    while (grain < endGrain && list.hasRoom()) {
      const index = Math.floor(grain / ENTRIES_PER_TABLE);
      const last = Math.min(endGrain, (index + 1) * ENTRIES_PER_TABLE);
      const table = yield* this.#tableOf(index);
      if (table === undefined) {
        list.add("hole", grain * GRAIN_SIZE, (last - grain) * GRAIN_SIZE);
        grain = last;
        continue;
      }
      // A page holds whole tables.
      const half = (table * ENTRIES_PER_TABLE + (grain % ENTRIES_PER_TABLE)) * 2;
      const { first, entries } = yield* this.#tables.pageOf(half);
      for (let at = half - first; grain < last && list.hasRoom(); grain++, at += 2)
        this.#addGrain(list, grain * GRAIN_SIZE, entries[at + 1] ?? 0, entries[at] ?? 0);
    }
    return list.finish();
  }

  scan(): never {
    throw new Error("a snapshot is never a stream");
  }

  #addGrain(list: ExtentList, offset: number, high: number, low: number): void {
    const type = high >>> 28;
    if (high === 0 && low === 0) list.add("hole", offset, GRAIN_SIZE);
    else if (type === GRAIN_UNMAPPED || type === GRAIN_ZERO) list.add("zero", offset, GRAIN_SIZE);
    else if (type === GRAIN_ALLOCATED) {
      // Bits 48 to 59 are the low 12 bits of the grain's number, and bits 0 to 47 the rest.
      const start = (((high & 0xffff) * 2 ** 32 + low) * 2 ** 12 + ((high >>> 16) & 0xfff)) * GRAIN_SIZE;
      if (start + GRAIN_SIZE > this.#grains.length) throw corrupt(`grain for ${hex(offset)} lies outside the file`);
      list.add("data", offset, GRAIN_SIZE, this.#grains.offset + start);
    } else throw corrupt(`grain table entry for ${hex(offset)} is invalid`);
  }

  /** The number of the table that directory entry `index` names, if any. */
  *#tableOf(index: number): Parsing<number | undefined> {
    const { first, entries } = yield* this.#directory.pageOf(index * 2);
    const [low = 0, high = 0] = [entries[index * 2 - first], entries[index * 2 - first + 1]];
    if (high === 0 && low === 0) return undefined;
    if (high !== TABLE_ALLOCATED || low >= this.#tableCount) throw corrupt(`grain directory entry ${index} is invalid`);
    return low;
  }

  /** Rejects directory entries that share a table. */
  *#checkDirectory(): Parsing<void> {
    const bitmap = new HostBitmap();
    for (let index = 0; index * TABLE_COVERAGE < this.virtualSize; index++) {
      const table = yield* this.#tableOf(index);
      if (table !== undefined) bitmap.claim(table * TABLE_LENGTH, TABLE_LENGTH);
    }
    this.#isChecked = true;
  }
}

function corrupt(problem: string): FormatError {
  return new FormatError("FORMAT_CORRUPT", `the seSparse ${problem}`, { remedy: REMEDY.truncatedOrCorrupt });
}
