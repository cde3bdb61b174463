/**
 * The structures of a new qcow2 with 16-bit refcounts, as QEMU's docs/interop/qcow2.rst defines them. The file holds, in order:
 * the header, the L1 table, L2 tables and data, and the refcounts.
 *
 * The refcounts are all 1, unless compressed clusters share a cluster of the file.
 */
import { alignUp, MIB, SECTOR, TIB, viewOf } from "../helpers/bytes.ts";
import type { InlineTables, Structure, TableImage } from "../output/table.ts";
import { MAX_L1_LENGTH, QCOW2_MAGIC, V3_LENGTH } from "./header.ts";
import { TWO_32 } from "./host-cluster.ts";

const ENTRY_SIZE = 8;
const MAX_SIZE = 2048 * TIB;

const REFCOUNT_ORDER = 4;
/** The references to so many clusters are counted at once, which bounds the memory. */
const COUNTED_CLUSTERS = 2 * MIB;
/** Bit 63 of an L1 or L2 entry, in its high half: the refcount is exactly 1. */
const COPIED = 0x8000_0000;
/** Bit 62 of an L2 entry. The bits below it count the sectors that the data takes after its first. */
const COMPRESSED = 0x4000_0000;

/** A header for zstd has a feature bit, and one more field. */
const COMPRESSION_TYPE_BIT = 8n;

interface Qcow2Settings {
  readonly version: 2 | 3;
  readonly clusterSize: number;
  readonly compression: "zlib" | "zstd" | undefined;
}

export function maxSizeOf(clusterSize: number): number {
  return Math.min(MAX_SIZE, (MAX_L1_LENGTH / ENTRY_SIZE) * tableCoverage(clusterSize));
}

/** Reads and writes the entries of L2 tables. */
export function tableEntries(clusterSize: number): InlineTables {
  // What one further sector adds to the high half of a compressed entry.
  const perSector = COMPRESSED / (clusterSize / 256);
  return {
    hostOffsetAt(table, at) {
      const high = table.getUint32(at);
      return ((high & COMPRESSED) === 0 ? high & ~COPIED : high % perSector) * TWO_32 + table.getUint32(at + 4);
    },
    lengthAt(table, at) {
      const high = table.getUint32(at);
      if ((high & COMPRESSED) === 0) return clusterSize;
      return (Math.floor((high - COMPRESSED) / perSector) + 1) * SECTOR - (table.getUint32(at + 4) % SECTOR);
    },
    setEntry(table, at, hostOffset, length) {
      const moreSectors = Math.floor((hostOffset + length - 1) / SECTOR) - Math.floor(hostOffset / SECTOR);
      setEntry(table, at, hostOffset, length === clusterSize ? COPIED : COMPRESSED + moreSectors * perSector);
    },
  };
}

export class NewQcow2 {
  readonly #settings: Qcow2Settings;

  constructor(settings: Qcow2Settings) {
    this.#settings = settings;
  }

  /** The first cluster after the header and the L1 table. */
  dataStart(size: number): number {
    const { clusterSize } = this.#settings;
    return clusterSize + alignUp(this.#l1Entries(size) * ENTRY_SIZE, clusterSize);
  }

  /** The header, the L1 table and the refcounts. */
  *structures(image: TableImage): Generator<Structure> {
    const { clusterSize } = this.#settings;
    const { size, start, tables } = image;
    // A compressed stream may have outgrown the room for its L1 table. The table then follows the data, and the room stays free.
    const isMoved = start < this.dataStart(size);
    const l1Offset = isMoved ? image.end : clusterSize;
    const end = image.end + (isMoved ? this.dataStart(size) - clusterSize : 0);
    // The refcounts also count their own clusters.
    const perBlock = clusterSize / 2;
    let blocks = 0;
    const tableClusters = (): number => Math.ceil((blocks * ENTRY_SIZE) / clusterSize);
    const clusters = (): number => end / clusterSize + tableClusters() + blocks;
    while (blocks * perBlock < clusters()) blocks += 1;
    const blockOffset = (index: number): number => end + (tableClusters() + index) * clusterSize;

    yield [0, this.#header(size, l1Offset, end, tableClusters())];
    yield* this.#table(l1Offset, this.#l1Entries(size), (index) => tables[index] ?? 0, COPIED);
    yield* this.#table(end, blocks, blockOffset, 0);
    const block = Buffer.alloc(clusterSize);
    const references = new Uint16Array(Math.min(COUNTED_CLUSTERS, clusters()));
    for (let cluster = 0, count = clusters(); cluster < count; cluster++) {
      if (cluster % COUNTED_CLUSTERS === 0) this.#countReferences(image, cluster, references);
      const isFree = isMoved && cluster > 0 && cluster < start / clusterSize;
      block.writeUInt16BE(isFree ? 0 : references[cluster % COUNTED_CLUSTERS] || 1, 2 * (cluster % perBlock));
      if ((cluster + 1) % perBlock !== 0 && cluster + 1 < count) continue;
      yield [blockOffset(Math.floor(cluster / perBlock)), block];
      block.fill(0);
    }
  }

  /** Each compressed cluster refers to the one or two host clusters that hold its bytes. */
  #countReferences(image: TableImage, first: number, references: Uint16Array): void {
    const { clusterSize, compression } = this.#settings;
    if (compression === undefined) return;
    references.fill(0);
    for (const { hostOffset, length } of image.blocks()) {
      const end = Math.min(references.length, (hostOffset + length) / clusterSize - first);
      for (let at = Math.max(0, Math.floor(hostOffset / clusterSize) - first); at < end; at++)
        references[at] = (references[at] ?? 0) + 1;
    }
  }

  /** An empty disk has one too, so that its table's cluster is in use. */
  #l1Entries(size: number): number {
    return Math.max(1, Math.ceil(size / tableCoverage(this.#settings.clusterSize)));
  }

  *#table(hostOffset: number, count: number, entryAt: (index: number) => number, flags: number): Generator<Structure> {
    const cluster = new Uint8Array(this.#settings.clusterSize);
    const [view, entries] = [viewOf(cluster), cluster.length / ENTRY_SIZE];
    for (let first = 0; first < count; first += entries) {
      cluster.fill(0);
      for (let i = 0; i < Math.min(entries, count - first); i++)
        setEntry(view, i * ENTRY_SIZE, entryAt(first + i), flags);
      yield [hostOffset + first * ENTRY_SIZE, cluster];
    }
  }

  #header(size: number, l1Offset: number, refcountTable: number, refcountTableClusters: number): Uint8Array {
    const { version, clusterSize, compression } = this.#settings;
    const header = Buffer.alloc(SECTOR);
    header.write(QCOW2_MAGIC, "latin1");
    header.writeUInt32BE(version, 4);
    header.writeUInt32BE(Math.log2(clusterSize), 20);
    header.writeBigUInt64BE(BigInt(alignUp(size, SECTOR)), 24);
    header.writeUInt32BE(this.#l1Entries(size), 36);
    header.writeBigUInt64BE(BigInt(l1Offset), 40);
    header.writeBigUInt64BE(BigInt(refcountTable), 48);
    header.writeUInt32BE(refcountTableClusters, 56);
    if (version === 2) return header;
    header.writeUInt32BE(REFCOUNT_ORDER, 96);
    header.writeUInt32BE(V3_LENGTH, 100);
    if (compression === "zstd") {
      header.writeBigUInt64BE(COMPRESSION_TYPE_BIT, 72);
      header.writeUInt32BE(V3_LENGTH + 8, 100);
      header[V3_LENGTH] = 1;
    }
    return header;
  }
}

/** Bytes of the disk that one L2 table maps. */
function tableCoverage(clusterSize: number): number {
  return (clusterSize / ENTRY_SIZE) * clusterSize;
}

function setEntry(table: DataView, at: number, hostOffset: number, flags: number): void {
  table.setUint32(at, hostOffset === 0 ? 0 : flags + Math.floor(hostOffset / TWO_32));
  table.setUint32(at + 4, hostOffset % TWO_32);
}
