/**
 * A dynamic VHDX: the header section, an empty log and the metadata region of 1 MiB each, the BAT, and the payload blocks.
 *
 * [MS-VHDX] 2.2 to 2.6. All fields are little-endian.
 */
import { alignUp, KIB, MIB, SECTOR, TIB } from "../helpers/bytes.ts";
import { guidOf } from "../helpers/guid.ts";
import { PAYLOAD_BLOCK_FULLY_PRESENT, PAYLOAD_BLOCK_ZERO, SECTORS_PER_BITMAP } from "../vhdx/bat.ts";
import { FILE_IDENTIFIER, HEADER_OFFSETS } from "../vhdx/header.ts";
import {
  FILE_PARAMETERS,
  LOGICAL_SECTOR_SIZE,
  PHYSICAL_SECTOR_SIZE,
  VIRTUAL_DISK_ID,
  VIRTUAL_DISK_SIZE,
} from "../vhdx/metadata.ts";
import { BAT_REGION, METADATA_REGION, TABLE_OFFSETS } from "../vhdx/region-table.ts";
import { crc32cOfStructure } from "../vhdx/structure-checksum.ts";
import { powerOfTwo, type FormatOption } from "./options.ts";
import type { FormatOptions, OutputFormat } from "./output-format.ts";
import { entryTable } from "./entry-table.ts";
import type { Structure, Table, TableImage } from "./table.ts";

/** Microsoft advises 1 MiB for Linux guests, whose scattered metadata would fill larger blocks. */
const BLOCK_SIZES = powerOfTwo(MIB, MIB, 256 * MIB);
/** As in qemu-img, 0 leaves the choice to the writer. */
const BLOCK_SIZE: FormatOption = {
  ...BLOCK_SIZES,
  parse: (text) => (text === "0" ? BLOCK_SIZES.default : BLOCK_SIZES.parse(text)),
};

export const vhdxOutput = {
  name: "vhdx",
  subformat: "dynamic",
  title: "dynamic VHDX",
  suffix: "vhdx",
  maxSize: () => 64 * TIB,
  sizeUnit: SECTOR,
  sectorSizes: [SECTOR, 4096],
  hasUuid: true,
  options: { block_size: BLOCK_SIZE },
  layout: { kind: "table", open },
} as const satisfies OutputFormat;

const [LOG_OFFSET, METADATA_OFFSET, BAT_OFFSET] = [MIB, 2 * MIB, 3 * MIB];
const ENTRY_SIZE = 8;
/** The length of the region table and of the metadata table. */
const TABLE_LENGTH = 64 * KIB;
const [IS_VIRTUAL_DISK, IS_REQUIRED] = [2, 4];

function open(options: FormatOptions): Table {
  const blockSize = Number(options["block_size"]);
  return {
    blockSize,
    dataStart: (size) => BAT_OFFSET + batLength(size, blockSize),
    structures: (image) => structures(image, blockSize),
  };
}

/** How many blocks' entries come before each entry for a sector bitmap, which stays empty. */
function chunkRatio(sectorSize: number, blockSize: number): number {
  return (SECTORS_PER_BITMAP * sectorSize) / blockSize;
}

/** Enough for either sector size. */
function batLength(size: number, blockSize: number): number {
  const ratio = chunkRatio(SECTOR, blockSize);
  return alignUp(Math.max(1, Math.ceil(size / blockSize / ratio)) * (ratio + 1) * ENTRY_SIZE, MIB);
}

function* structures(image: TableImage, blockSize: number): Generator<Structure> {
  const [length, ratio] = [batLength(image.size, blockSize), chunkRatio(image.sectorSize, blockSize)];
  yield [0, Buffer.concat([Buffer.from(FILE_IDENTIFIER), Buffer.from("decant", "utf16le")])];
  for (const [index, offset] of HEADER_OFFSETS.entries()) yield [offset, headerOf(image, index + 1)];
  for (const offset of TABLE_OFFSETS) yield [offset, regionTable(length)];
  yield [METADATA_OFFSET, metadataOf(image, blockSize)];
  const positionOf = (index: number): number => (index + Math.floor(index / ratio)) * ENTRY_SIZE;
  const used = positionOf(Math.ceil(image.size / blockSize));
  yield* entryTable(image, {
    hostOffset: BAT_OFFSET,
    length: used,
    // A block in state 0 may read as anything (2.5.1.1).
    fillEmpty(part, start) {
      for (let at = start; at < Math.min(used, start + part.length); at += ENTRY_SIZE)
        if ((at / ENTRY_SIZE) % (ratio + 1) < ratio) part[at - start] = PAYLOAD_BLOCK_ZERO;
    },
    positionOf,
    write: (bat, position, hostOffset) =>
      bat.writeBigUInt64LE(BigInt(hostOffset + PAYLOAD_BLOCK_FULLY_PRESENT), position),
  });
}

/** The log's GUID stays zero, so there is nothing to replay. */
function headerOf(image: TableImage, sequenceNumber: number): Uint8Array {
  const header = Buffer.alloc(4 * KIB);
  header.write("head", "latin1");
  header.writeUInt32LE(sequenceNumber, 8);
  header.set(guidOf(image.uuid("file write")), 16);
  header.set(guidOf(image.uuid("data write")), 32);
  header.writeUInt16LE(1, 66); // the version
  header.writeUInt32LE(MIB, 68);
  header.writeUInt32LE(LOG_OFFSET, 72);
  return withChecksum(header);
}

function regionTable(lengthOfBat: number): Uint8Array {
  const regions = [
    [BAT_REGION, BAT_OFFSET, lengthOfBat],
    [METADATA_REGION, METADATA_OFFSET, MIB],
  ] as const;
  const table = Buffer.alloc(TABLE_LENGTH);
  table.write("regi", "latin1");
  table.writeUInt32LE(regions.length, 8);
  for (const [index, [guid, offset, length]] of regions.entries()) {
    const at = 16 + 32 * index;
    table.set(guidOf(guid), at);
    table.writeUInt32LE(offset, at + 16);
    table.writeUInt32LE(length, at + 24);
    table.writeUInt32LE(1, at + 28); // required
  }
  return withChecksum(table);
}

function metadataOf(image: TableImage, blockSize: number): Uint8Array {
  const { size, sectorSize } = image;
  const items = [
    // The upper half has the flags, and none is set.
    [FILE_PARAMETERS, integer(blockSize, 8)],
    [VIRTUAL_DISK_SIZE, integer(alignUp(size, sectorSize), 8)],
    [VIRTUAL_DISK_ID, guidOf(image.uuid())],
    [LOGICAL_SECTOR_SIZE, integer(sectorSize, 4)],
    [PHYSICAL_SECTOR_SIZE, integer(sectorSize, 4)],
  ] as const;
  const table = Buffer.alloc(TABLE_LENGTH);
  table.write("metadata", "latin1");
  table.writeUInt16LE(items.length, 10);
  let offset = TABLE_LENGTH;
  for (const [index, [guid, { length }]] of items.entries()) {
    const at = 32 + 32 * index;
    table.set(guidOf(guid), at);
    table.writeUInt32LE(offset, at + 16);
    table.writeUInt32LE(length, at + 20);
    table.writeUInt32LE(guid === FILE_PARAMETERS ? IS_REQUIRED : IS_REQUIRED | IS_VIRTUAL_DISK, at + 24);
    offset += length;
  }
  return Buffer.concat([table, ...items.map(([, value]) => value)]);
}

function integer(value: number, length: 4 | 8): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes.subarray(0, length);
}

function withChecksum(structure: Buffer): Uint8Array {
  structure.writeUInt32LE(crc32cOfStructure(structure), 4);
  return structure;
}
