/**
 * A stream-optimized VMDK: the header, the descriptor, ascending grains with each table after its grains, the directory, the
 * footer and an end marker. Nothing refers forward, so it can be written and read in one pass.
 *
 * VMware "Virtual Disk Format 5.0", "Stream-Optimized Compressed Sparse Extents". Offsets in the file are in sectors.
 */
import { openZlibEncoder } from "../codecs/zlib-encoder.ts";
import { GRAIN_MARKER_LENGTH } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { alignUp, copyBytes, GIB, KIB, SECTOR } from "../helpers/bytes.ts";
import { SPARSE_MAGIC } from "../vmdk/sparse-header.ts";
import type { Chunk, Encoder, OutputFormat } from "./output-format.ts";

const GRAIN_SIZE = 64 * KIB;
const ENTRY_SIZE = 4;
const TABLE_ENTRIES = 512;
const TABLE_COVERAGE = TABLE_ENTRIES * GRAIN_SIZE;
const MAX_SECTOR = 0xffff_ffff;

/** ESXi refuses the older versions. */
const VERSION = 3;
/** The test for changed line endings, compressed grains, and markers. */
const FLAGS = 0x3_0001;
const DESCRIPTOR_SECTORS = 20;
const MARKER = { end: 0, table: 1, directory: 2, footer: 3 } as const;

export const streamVmdkOutput = {
  name: "vmdk",
  subformat: "streamOptimized",
  title: "stream-optimized VMDK",
  suffix: "vmdk",
  // VMware's limit. The file itself ends at 2 TiB.
  maxSize: () => 62 * 1024 * GIB,
  sizeUnit: SECTOR,
  options: { adapter_type: ["ide", "lsilogic", "buslogic", "legacyESX"] },
  compression: { types: ["zlib"], isAlways: true, blockSize: () => GRAIN_SIZE, openEncoder: openZlibEncoder },
  layout: {
    kind: "sequential",
    hasFixedHead: true,
    open: (options): Encoder => new VmdkEncoder(options["adapter_type"]),
  },
} as const satisfies OutputFormat;

export class VmdkEncoder implements Encoder {
  readonly #adapter: string | undefined;
  readonly #maxSector: number;
  readonly #grain = Buffer.alloc(2 * GRAIN_SIZE);
  /** The sector of each table that has been written, by its number. */
  readonly #directory = new Map<number, number>();
  #table: { readonly number: number; readonly entries: Buffer } | undefined;
  /** Where the next chunk starts. */
  #sector = GRAIN_SIZE / SECTOR;

  constructor(adapter: string | undefined, maxSector = MAX_SECTOR) {
    this.#adapter = adapter;
    this.#maxSector = maxSector;
  }

  head(size: number): Chunk[] {
    const head = Buffer.alloc(GRAIN_SIZE);
    head.set(headerOf(size, undefined));
    head.write(descriptorOf(size, this.#adapter), SECTOR, "latin1");
    return [head];
  }

  *data(compressed: Uint8Array, offset: number): Generator<Chunk> {
    const number = Math.floor(offset / TABLE_COVERAGE);
    if (number !== this.#table?.number) yield* this.#endTable();
    this.#table ??= { number, entries: Buffer.alloc(TABLE_ENTRIES * ENTRY_SIZE) };
    this.#table.entries.writeUInt32LE(this.#sector, ((offset % TABLE_COVERAGE) / GRAIN_SIZE) * ENTRY_SIZE);
    const end = GRAIN_MARKER_LENGTH + compressed.length;
    const grain = this.#grain.subarray(0, alignUp(end, SECTOR)).fill(0, end);
    grain.writeBigUInt64LE(BigInt(offset / SECTOR));
    grain.writeUInt32LE(compressed.length, 8);
    copyBytes(grain, compressed, GRAIN_MARKER_LENGTH);
    yield this.#counted(grain);
  }

  *tail(size: number): Generator<Chunk> {
    yield* this.#endTable();
    const directory = Buffer.alloc(alignUp(Math.ceil(size / TABLE_COVERAGE) * ENTRY_SIZE, SECTOR));
    for (const [number, sector] of this.#directory) directory.writeUInt32LE(sector, number * ENTRY_SIZE);
    const sector = yield* this.#marked(MARKER.directory, directory);
    yield* this.#marked(MARKER.footer, headerOf(size, sector));
    yield* this.#marked(MARKER.end, new Uint8Array(0));
  }

  *#endTable(): Generator<Chunk> {
    if (this.#table === undefined) return;
    this.#directory.set(this.#table.number, yield* this.#marked(MARKER.table, this.#table.entries));
    this.#table = undefined;
  }

  /** @returns the sector of `bytes` */
  *#marked(type: number, bytes: Uint8Array): Generator<Chunk, number> {
    const marker = Buffer.alloc(SECTOR);
    marker.writeBigUInt64LE(BigInt(bytes.length / SECTOR));
    marker.writeUInt32LE(type, GRAIN_MARKER_LENGTH);
    yield this.#counted(marker);
    const sector = this.#sector;
    yield this.#counted(bytes);
    return sector;
  }

  #counted(bytes: Uint8Array): Uint8Array {
    this.#sector += bytes.length / SECTOR;
    if (this.#sector <= this.#maxSector) return bytes;
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", "the compressed disk exceeds the 2 TiB that a VMDK file can hold");
  }
}

/** @param directory undefined in the header, which leaves it to the footer */
function headerOf(size: number, directory: number | undefined): Uint8Array {
  const header = Buffer.alloc(SECTOR);
  header.write(SPARSE_MAGIC, "latin1");
  header.writeUInt32LE(VERSION, 4);
  header.writeUInt32LE(FLAGS, 8);
  header.writeBigUInt64LE(BigInt(size / SECTOR), 12);
  header.writeBigUInt64LE(BigInt(GRAIN_SIZE / SECTOR), 20);
  header.writeBigUInt64LE(1n, 28);
  header.writeBigUInt64LE(BigInt(DESCRIPTOR_SECTORS), 36);
  header.writeUInt32LE(TABLE_ENTRIES, 44);
  header.writeBigInt64LE(BigInt(directory ?? -1), 56);
  header.writeBigUInt64LE(BigInt(GRAIN_SIZE / SECTOR), 64);
  header.write("\n \r\n", 73, "latin1");
  header.writeUInt16LE(1, 77); // deflate
  return header;
}

/** govmomi reads only the first 512 bytes, and libvmdk needs this very first line. The CID is that of every new disk. */
function descriptorOf(size: number, adapter: string | undefined): string {
  const [heads, mostCylinders] = adapter === "ide" ? [16, 16_383] : [255, 65_535];
  const cylinders = Math.min(mostCylinders, Math.ceil(size / (heads * 63 * SECTOR)));
  return `# Disk DescriptorFile
version=1
CID=fffffffe
parentCID=ffffffff
createType="streamOptimized"

# Extent description
RW ${size / SECTOR} SPARSE "disk.vmdk"

# The Disk Data Base
#DDB

ddb.virtualHWVersion = "4"
ddb.geometry.cylinders = "${cylinders}"
ddb.geometry.heads = "${heads}"
ddb.geometry.sectors = "63"
ddb.adapterType = "${adapter}"
`;
}
