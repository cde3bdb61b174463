/**
 * VHDs. A fixed one is what Azure demands: the raw disk in whole MiB, and a footer. A dynamic one has a copy of the footer, a
 * header, the BAT, blocks of 2 MiB that each follow their sector bitmap, and the footer.
 *
 * Virtual Hard Disk Image Format Specification 1.0. All fields are big-endian. Time stamps stay 0, so that the file does not
 * depend on the clock.
 */
import { alignUp, GIB, MIB, SECTOR } from "../helpers/bytes.ts";
import { DYNAMIC_HEADER_COOKIE, DYNAMIC_HEADER_LENGTH } from "../vpc/dynamic-header.ts";
import {
  CHECKSUM_AT,
  FOOTER_COOKIE,
  FOOTER_LENGTH,
  MAX_GEOMETRY,
  TYPE_DYNAMIC,
  TYPE_FIXED,
  UNIQUE_ID_AT,
  vhdChecksum,
} from "../vpc/footer.ts";
import { oneOf } from "./options.ts";
import type { FinishedDisk } from "./finished-disk.ts";
import type { OutputFormat } from "./output-format.ts";
import { entryTable } from "./entry-table.ts";
import type { Structure, Table, TableImage } from "./table.ts";

const VHD = {
  name: "vpc",
  suffix: "vhd",
  // Hyper-V's limit, above which qemu-img refuses the file too.
  maxSize: () => 2040 * GIB,
  sectorSizes: [SECTOR],
  hasUuid: true,
  // The disk is never rounded to its geometry.
  options: { force_size: oneOf("on") },
} as const satisfies Partial<OutputFormat>;

export const dynamicVhdOutput = {
  ...VHD,
  subformat: "dynamic",
  title: "dynamic VHD",
  sizeUnit: SECTOR,
  layout: { kind: "table", open },
} as const satisfies OutputFormat;

export const fixedVhdOutput = {
  ...VHD,
  subformat: "fixed",
  title: "fixed VHD",
  sizeUnit: MIB,
  layout: { kind: "flat", trailer: (disk): Uint8Array => footerOf(disk, TYPE_FIXED) },
} as const satisfies OutputFormat;

const FEATURE_RESERVED = 2;
const VERSION_1 = 0x1_0000;
const BLOCK_SIZE = 2 * MIB;
const ENTRY_SIZE = 4;
const BAT_OFFSET = FOOTER_LENGTH + DYNAMIC_HEADER_LENGTH;

/**
 * The file has no padding. QEMU puts a new block directly behind the last one without clearing it, and VirtualBox assumes that
 * blocks follow each other.
 */
function open(): Table {
  return {
    blockSize: BLOCK_SIZE,
    // A bitmap in which every sector is present.
    blockPrefix: Buffer.alloc(SECTOR, 0xff),
    dataStart: (size) => BAT_OFFSET + batLength(size),
    structures,
  };
}

function batLength(size: number): number {
  return alignUp(Math.ceil(size / BLOCK_SIZE) * ENTRY_SIZE, SECTOR);
}

function* structures(image: TableImage): Generator<Structure> {
  const footer = footerOf(image, TYPE_DYNAMIC);
  yield [0, footer];
  yield [FOOTER_LENGTH, dynamicHeader(image.size)];
  yield* entryTable(image, {
    hostOffset: BAT_OFFSET,
    length: batLength(image.size),
    fillEmpty: (part) => part.fill(0xff),
    positionOf: (index) => index * ENTRY_SIZE,
    // An entry points to the bitmap.
    write: (bat, position, hostOffset) => bat.writeUInt32BE(hostOffset / SECTOR - 1, position),
  });
  yield [image.end, footer];
}

function dynamicHeader(size: number): Uint8Array {
  const header = Buffer.alloc(DYNAMIC_HEADER_LENGTH);
  header.write(DYNAMIC_HEADER_COOKIE, "latin1");
  header.fill(0xff, 8, 16); // no further structure
  header.writeBigUInt64BE(BigInt(BAT_OFFSET), 16);
  header.writeUInt32BE(VERSION_1, 24);
  header.writeUInt32BE(Math.ceil(size / BLOCK_SIZE), 28);
  header.writeUInt32BE(BLOCK_SIZE, 32);
  header.writeUInt32BE(vhdChecksum(header, 36), 36);
  return header;
}

/**
 * QEMU would round the disk to its geometry, unless that is the largest or the creator is one that it knows. Azure is known to
 * boot the largest, but XenServer refuses it for a smaller disk. So a dynamic VHD names the creator of qemu-img's `force_size`.
 */
function footerOf(disk: FinishedDisk, type: number): Uint8Array {
  const isFixed = type === TYPE_FIXED;
  const [cylinders, heads, sectors] = geometryOf(isFixed ? MAX_GEOMETRY : disk.size);
  const footer = Buffer.alloc(FOOTER_LENGTH);
  footer.write(FOOTER_COOKIE, "latin1");
  footer.writeUInt32BE(FEATURE_RESERVED, 8);
  footer.writeUInt32BE(VERSION_1, 12);
  footer.writeBigInt64BE(BigInt(isFixed ? -1 : FOOTER_LENGTH), 16); // where the dynamic header is
  footer.write(isFixed ? "dcnt" : "qem2", 28, "latin1");
  footer.writeUInt32BE(VERSION_1, 32);
  footer.write("Wi2k", 36, "latin1");
  footer.writeBigUInt64BE(BigInt(disk.size), 40);
  footer.writeBigUInt64BE(BigInt(disk.size), 48);
  footer.writeUInt16BE(cylinders, 56);
  footer.set([heads, sectors], 58);
  footer.writeUInt32BE(type, 60);
  footer.set(disk.uuid(), UNIQUE_ID_AT);
  footer.writeUInt32BE(vhdChecksum(footer, CHECKSUM_AT), CHECKSUM_AT);
  return footer;
}

/** The specification's "CHS Calculation", which rounds down. */
function geometryOf(size: number): readonly [cylinders: number, heads: number, sectorsPerTrack: number] {
  const total = Math.min(size, MAX_GEOMETRY) / SECTOR;
  const geometry = (heads: number, sectors: number) => [Math.floor(total / sectors / heads), heads, sectors] as const;
  if (total >= 65_535 * 16 * 63) return geometry(16, 255);
  const fewHeads = Math.max(4, Math.ceil(Math.floor(total / 17) / 1024));
  const small = [geometry(fewHeads, 17), geometry(16, 31)];
  return small.find(([cylinders, heads]) => cylinders < 1024 && heads <= 16) ?? geometry(16, 63);
}
