/**
 * A dynamic VDI as VirtualBox lays it out: the header, the block map at 1 MiB, and blocks of 1 MiB.
 *
 * The vendor publishes no specification. Field names follow VirtualBox's `VDICore.h`, version 1.1. All are little-endian.
 */
import { alignUp, MIB, SECTOR } from "../helpers/bytes.ts";
import { guidOf } from "../helpers/guid.ts";
import type { OutputFormat } from "./output-format.ts";
import { entryTable } from "./entry-table.ts";
import type { Structure, Table, TableImage } from "./table.ts";

const BLOCK_SIZE = MIB;
const ENTRY_SIZE = 4;
const MAP_OFFSET = MIB;
/** QEMU's limit, a map of just below 2 GiB. */
const MAX_BLOCKS = 0x1fff_ff80;

export const vdiOutput = {
  name: "vdi",
  title: "dynamic VDI",
  suffix: "vdi",
  maxSize: () => MAX_BLOCKS * BLOCK_SIZE,
  sizeUnit: SECTOR,
  sectorSizes: [SECTOR],
  hasUuid: true,
  options: {},
  layout: { kind: "table", open: (): Table => ({ blockSize: BLOCK_SIZE, dataStart, structures }) },
} as const satisfies OutputFormat;

function mapLength(size: number): number {
  return Math.ceil(size / BLOCK_SIZE) * ENTRY_SIZE;
}

/** Ventoy expects the data at 2 MiB, where VirtualBox puts it for a disk of up to 256 GiB. */
function dataStart(size: number): number {
  return MAP_OFFSET + Math.max(MIB, alignUp(mapLength(size), MIB));
}

function* structures(image: TableImage): Generator<Structure> {
  yield [0, headerOf(image)];
  yield* entryTable(image, {
    hostOffset: MAP_OFFSET,
    length: mapLength(image.size),
    fillEmpty: (part) => part.fill(0xff),
    positionOf: (index) => index * ENTRY_SIZE,
    write: (map, position, hostOffset) => map.writeUInt32LE((hostOffset - image.start) / BLOCK_SIZE, position),
  });
}

function headerOf(image: TableImage): Uint8Array {
  const { size, start, end } = image;
  const header = Buffer.alloc(SECTOR);
  // Ventoy boots only a file with this text.
  header.write("<<< Oracle VM VirtualBox Disk Image >>>\n", "latin1");
  header.writeUInt32LE(0xbeda107f, 64); // u32Signature
  header.writeUInt32LE(0x1_0001, 68); // u32Version
  header.writeUInt32LE(400, 72); // cbHeader
  header.writeUInt32LE(1, 76); // u32Type: dynamic
  header.writeUInt32LE(MAP_OFFSET, 340); // offBlocks
  header.writeUInt32LE(start, 344); // offData
  header.writeUInt32LE(SECTOR, 360); // LegacyGeometry.cbSector
  header.writeBigUInt64LE(BigInt(size), 368); // cbDisk
  header.writeUInt32LE(BLOCK_SIZE, 376); // cbBlock
  header.writeUInt32LE(Math.ceil(size / BLOCK_SIZE), 384); // cBlocks
  header.writeUInt32LE((end - start) / BLOCK_SIZE, 388); // cBlocksAllocated
  header.set(guidOf(image.uuid()), 392); // uuidCreate
  header.set(guidOf(image.uuid("modification")), 408); // uuidModify
  header.writeUInt32LE(SECTOR, 468); // LCHSGeometry.cbSector
  return header;
}
