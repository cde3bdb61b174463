/**
 * A stream-optimized VMDK: the header, the descriptor, ascending grains with each table after its grains, the directory, the
 * footer and an end marker. Nothing refers forward, so it can be written and read in one pass.
 *
 * VMware "Virtual Disk Format 5.0", "Stream-Optimized Compressed Sparse Extents". Offsets in the file are in sectors.
 */
import { openZlibEncoder } from "../codecs/zlib-encoder.ts";
import { GRAIN_MARKER_LENGTH } from "../disk-format.ts";
import { alignUp, copyBytes, SECTOR, TIB } from "../helpers/bytes.ts";
import type { FinishedDisk } from "./finished-disk.ts";
import type { Chunk, Encoder, FormatOptions, OutputFormat } from "./output-format.ts";
import {
  descriptorOf,
  ENTRY_SIZE,
  fileTooLong,
  GRAIN_SIZE,
  MAX_SECTOR,
  sparseHeader,
  TABLE_COVERAGE,
  TABLE_ENTRIES,
  VMDK,
} from "./vmdk-header.ts";

/** ESXi refuses the older versions. */
const VERSION = 3;
/** The test for changed line endings, compressed grains, and markers. */
const FLAGS = 0x3_0001;
const MARKER = { end: 0, table: 1, directory: 2, footer: 3 } as const;

export const streamVmdkOutput = {
  ...VMDK,
  subformat: "streamOptimized",
  title: "stream-optimized VMDK",
  // VMware's limit. The file itself ends at 2 TiB.
  maxSize: () => 62 * TIB,
  compression: { types: ["zlib"], isAlways: true, blockSize: () => GRAIN_SIZE, openEncoder: openZlibEncoder },
  layout: {
    kind: "sequential",
    hasFixedHead: true,
    open: (options, fileName): Encoder => new VmdkEncoder(options, fileName),
  },
} as const satisfies OutputFormat;

export class VmdkEncoder implements Encoder {
  readonly #options: FormatOptions;
  readonly #fileName: string;
  readonly #maxSector: number;
  readonly #grain = Buffer.alloc(2 * GRAIN_SIZE);
  /** The sector of each table that has been written, by its number. */
  readonly #directory = new Map<number, number>();
  #table: { readonly number: number; readonly entries: Buffer } | undefined;
  /** Where the next chunk starts. */
  #sector = GRAIN_SIZE / SECTOR;

  constructor(options: FormatOptions, fileName: string, maxSector = MAX_SECTOR) {
    this.#options = options;
    this.#fileName = fileName;
    this.#maxSector = maxSector;
  }

  head(size: number): Chunk[] {
    const head = Buffer.alloc(GRAIN_SIZE);
    head.set(headerOf(size, -1));
    const fields = { createType: streamVmdkOutput.subformat, size, fileName: this.#fileName };
    head.set(descriptorOf(fields, this.#options), SECTOR);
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

  *tail({ size }: FinishedDisk): Generator<Chunk> {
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
    throw fileTooLong();
  }
}

/** @param directory -1 in the header, which leaves it to the footer */
function headerOf(size: number, directory: number): Uint8Array {
  const header = sparseHeader({ version: VERSION, flags: FLAGS, size, directory, dataStart: GRAIN_SIZE / SECTOR });
  header.writeUInt16LE(1, 77); // deflate
  return header;
}
