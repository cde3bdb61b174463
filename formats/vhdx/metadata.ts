/**
 * The metadata region: sizes of the disk, of its blocks and sectors ([MS-VHDX] 2.6).
 *
 * A 64 KiB table lists items by GUID. Unknown required items are rejected.
 * The disk ID and the physical sector size are not needed.
 */
import { GIB, hasMagic, isPowerOfTwo, KIB, MIB, TIB, u64le, viewOf } from "../helpers/bytes.ts";
import type { Parsing, SnapshotLink } from "../disk-format.ts";
import { followOr, FormatError, REMEDY } from "../errors.ts";
import { guidAt } from "../helpers/guid.ts";
import type { HostFile } from "./host-file.ts";
import { decodeParentLocator } from "./parent-locator.ts";
import type { Region } from "./region-table.ts";

export interface DiskParameters {
  /** Bytes of the disk; a multiple of the logical sector size. */
  readonly virtualSize: number;
  /** Bytes of a payload block; a power of two. */
  readonly blockSize: number;
  readonly logicalSectorSize: 512 | 4096;
  /** The file was created with all blocks allocated: qemu-img's `fixed`. */
  readonly leaveBlocksAllocated: boolean;
  /** Of a differencing disk. */
  readonly parent: SnapshotLink | undefined;
}

const TABLE_LENGTH = 64 * KIB;
const ENTRY_LENGTH = 32; // also the length of the table's header
const MAX_ITEMS = 2047; // the specification's limit, which fills the table
const ITEM_WINDOW = 64 * KIB; // items within this span are read together, as in QEMU's and Hyper-V's files

const MIN_BLOCK_SIZE = MIB;
const MAX_BLOCK_SIZE = GIB / 4;
const MAX_VIRTUAL_SIZE = 64 * TIB;

export const FILE_PARAMETERS = "CAA16737-FA36-4D43-B3B6-33F0AA44E76B";
export const VIRTUAL_DISK_SIZE = "2FA54224-CD1B-4876-B211-5DBED83BF4B8";
export const LOGICAL_SECTOR_SIZE = "8141BF1D-A96F-4709-BA47-F233A8FAAB5F";
export const VIRTUAL_DISK_ID = "BECA12AB-B2E6-4523-93EF-C309E000C746";
export const PHYSICAL_SECTOR_SIZE = "CDA348C7-445D-4471-9CC9-E9885251C556";
const PARENT_LOCATOR = "A8D35F2D-B30B-454D-ABF7-D3D84834AB0C";
const MAX_LOCATOR_LENGTH = MIB; // the specification's limit for any item

/** Name and length of the items that are read. */
const READ_ITEMS: Readonly<Record<string, { readonly name: string; readonly length: number }>> = {
  [FILE_PARAMETERS]: { name: "file parameters", length: 8 },
  [VIRTUAL_DISK_SIZE]: { name: "virtual disk size", length: 8 },
  [LOGICAL_SECTOR_SIZE]: { name: "logical sector size", length: 4 },
};

/** Known items that are not needed to read a disk without a parent. */
const SKIPPED_ITEMS: readonly string[] = [VIRTUAL_DISK_ID, PHYSICAL_SECTOR_SIZE, PARENT_LOCATOR];

const IS_USER = 1;
const IS_REQUIRED = 4;
const LEAVE_BLOCKS_ALLOCATED = 1;
const HAS_PARENT = 2;

interface Item {
  readonly guid: string;
  /** Relative to the region. */
  readonly offset: number;
  readonly length: number;
}

/**
 * Reads the metadata table and the items that matter.
 * @throws FormatError FORMAT_UNSUPPORTED for a differencing disk that is not allowed or an unknown required item, FORMAT_INVALID and
 *         FORMAT_OUT_OF_BOUNDS for missing items and impossible values
 */
export function* readMetadata(file: HostFile, region: Region, allowsParent: boolean): Parsing<DiskParameters> {
  if (region.length < TABLE_LENGTH) {
    throw new FormatError("FORMAT_INVALID", `the metadata region of ${region.length} bytes is too small for its table`);
  }
  const { items, locator } = parseTable(yield* file.read(region.offset, TABLE_LENGTH), region);
  const values = yield* readItems(file, region, items);
  const hasParent = (required(values, FILE_PARAMETERS).getUint32(4, true) & HAS_PARENT) !== 0;
  if (hasParent && !allowsParent) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      "the VHDX file is a differencing disk: part of its content is in a parent file",
      { remedy: followOr(`merge it into its parent. ${REMEDY.mergeVhd}`) },
    );
  }
  return { ...checkedParameters(values), parent: hasParent ? yield* readParent(file, region, locator) : undefined };
}

function* readParent(file: HostFile, region: Region, locator: Item | undefined): Parsing<SnapshotLink> {
  const { offset = 0, length = 0 } = locator ?? {};
  if (offset < TABLE_LENGTH || length > MAX_LOCATOR_LENGTH || offset + length > region.length) {
    throw new FormatError("FORMAT_INVALID", "the differencing disk has no parent locator in its metadata region", {
      remedy: REMEDY.corrupt,
    });
  }
  return decodeParentLocator(yield* file.read(region.offset + offset, length));
}

function parseTable(table: Uint8Array, region: Region): { items: Item[]; locator: Item | undefined } {
  if (!hasMagic(table, "metadata")) {
    throw new FormatError("FORMAT_INVALID", `the metadata region does not start with "metadata"`);
  }
  const view = viewOf(table);
  const count = view.getUint16(10, true);
  if (count > MAX_ITEMS) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the metadata table has ${count} entries, which exceeds the limit of ${MAX_ITEMS}`,
    );
  }
  const items: Item[] = [];
  let locator: Item | undefined;
  for (let at = ENTRY_LENGTH; at < (count + 1) * ENTRY_LENGTH; at += ENTRY_LENGTH) {
    const guid = guidAt(table, at);
    const offset = view.getUint32(at + 16, true);
    const length = view.getUint32(at + 20, true);
    const flags = view.getUint32(at + 24, true);
    if ((flags & IS_USER) === 0 && guid === PARENT_LOCATOR) locator = { guid, offset, length };
    const item = (flags & IS_USER) === 0 ? READ_ITEMS[guid] : undefined;
    if (item !== undefined) {
      if (length !== item.length || offset < TABLE_LENGTH || offset + length > region.length) {
        throw new FormatError(
          "FORMAT_INVALID",
          `the ${item.name} item (offset ${offset}, length ${length}) is outside the metadata region or is not ${item.length} bytes long`,
        );
      }
      if (items.some((other) => other.guid === guid)) {
        throw new FormatError("FORMAT_CORRUPT", `the metadata table lists the ${item.name} twice`);
      }
      items.push({ guid, offset, length });
    } else if ((flags & IS_REQUIRED) !== 0 && !((flags & IS_USER) === 0 && SKIPPED_ITEMS.includes(guid))) {
      throw new FormatError("FORMAT_UNSUPPORTED", `the VHDX file requires an unknown metadata item: ${guid}`, {
        remedy: "Convert it with the program that wrote it.",
        context: { guid },
      });
    }
  }
  return { items, locator };
}

function* readItems(file: HostFile, region: Region, items: readonly Item[]): Parsing<Map<string, DataView>> {
  const values = new Map<string, DataView>();
  const ascending = items.toSorted((a, b) => a.offset - b.offset);
  const first = ascending[0]?.offset ?? 0;
  const end = Math.max(0, ...items.map((item) => item.offset + item.length));
  const window =
    end > first && end - first <= ITEM_WINDOW ? yield* file.read(region.offset + first, end - first) : undefined;
  for (const { guid, offset, length } of ascending) {
    const bytes =
      window?.subarray(offset - first, offset - first + length) ?? (yield* file.read(region.offset + offset, length));
    values.set(guid, viewOf(bytes));
  }
  return values;
}

function checkedParameters(values: ReadonlyMap<string, DataView>): Omit<DiskParameters, "parent"> {
  const parameters = required(values, FILE_PARAMETERS);
  const flags = parameters.getUint32(4, true);
  const blockSize = parameters.getUint32(0, true);
  if (!isPowerOfTwo(blockSize) || blockSize < MIN_BLOCK_SIZE || blockSize > MAX_BLOCK_SIZE) {
    throw new FormatError(
      "FORMAT_INVALID",
      `the block size is ${blockSize}; it must be a power of two from 1 MiB to 256 MiB`,
      { remedy: REMEDY.corrupt },
    );
  }
  const logicalSectorSize = required(values, LOGICAL_SECTOR_SIZE).getUint32(0, true);
  if (logicalSectorSize !== 512 && logicalSectorSize !== 4096) {
    throw new FormatError("FORMAT_INVALID", `the logical sector size is ${logicalSectorSize}; it must be 512 or 4096`, {
      remedy: REMEDY.corrupt,
    });
  }
  const virtualSize = u64le(required(values, VIRTUAL_DISK_SIZE), 0, "VirtualDiskSize");
  if (virtualSize > MAX_VIRTUAL_SIZE) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the virtual size of ${virtualSize} bytes exceeds the limit of 64 TiB`,
      { remedy: REMEDY.corrupt },
    );
  }
  if (virtualSize % logicalSectorSize !== 0) {
    throw new FormatError(
      "FORMAT_INVALID",
      `the virtual size of ${virtualSize} bytes is not a multiple of the logical sector size ${logicalSectorSize}`,
      { remedy: REMEDY.corrupt },
    );
  }
  return { virtualSize, blockSize, logicalSectorSize, leaveBlocksAllocated: (flags & LEAVE_BLOCKS_ALLOCATED) !== 0 };
}

function required(values: ReadonlyMap<string, DataView>, guid: string): DataView {
  const value = values.get(guid);
  if (value === undefined) {
    throw new FormatError("FORMAT_INVALID", `the metadata has no ${READ_ITEMS[guid]?.name ?? guid}`);
  }
  return value;
}
