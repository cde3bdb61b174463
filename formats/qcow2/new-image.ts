/**
 * The structures of a new qcow2, as QEMU's docs/interop/qcow2.rst defines them: version 3, 64 KiB clusters, 16-bit refcounts.
 *
 * The refcounts are appended at the end. They are all 1, unless compressed clusters share a cluster of the file.
 */
import { alignUp, KIB, SECTOR, viewOf } from "../helpers/bytes.ts";
import { MAX_L1_LENGTH, QCOW2_MAGIC, V3_LENGTH } from "./header.ts";
import { TWO_32 } from "./host-cluster.ts";

export const CLUSTER_SIZE = 64 * KIB;
export const ENTRY_SIZE = 8;
const ENTRIES = CLUSTER_SIZE / ENTRY_SIZE;
/** Bytes of the disk that one L2 table maps. */
export const TABLE_COVERAGE = ENTRIES * CLUSTER_SIZE;
export const MAX_TABLES = MAX_L1_LENGTH / ENTRY_SIZE;

const L1_OFFSET = CLUSTER_SIZE;

const REFCOUNT_ORDER = 4;
const REFCOUNTS = CLUSTER_SIZE / 2;
/** Bit 63 of an L1 or L2 entry, in its high half: the refcount is exactly 1. */
const COPIED = 0x8000_0000;
/** Bit 62 of an L2 entry. The 8 bits below it count the sectors that the data takes after its first. */
const COMPRESSED = 0x4000_0000;
const SECTORS_SHIFT = 22;

/** A header for zstd has a feature bit, and one more field. */
const COMPRESSION_TYPE_BIT = 8n;

export interface ImageLayout {
  readonly virtualSize: number;
  /** The host offset of each L2 table, or 0. */
  readonly tables: ArrayLike<number>;
  /** The end of the header, the L1 table, the L2 tables and the data. */
  readonly end: number;
  /** Default: after the header. */
  readonly l1Offset?: number | undefined;
  readonly compression?: "zlib" | "zstd";
  /** By the number of the file's cluster. Default: 1. */
  readonly refcountOf?: (cluster: number) => number;
}

/** The host offset in an entry that `setEntry` wrote, or 0. */
export function getEntry(table: DataView, at: number): number {
  return (table.getUint32(at) & ~COPIED) * TWO_32 + table.getUint32(at + 4);
}

export function setEntry(table: DataView, at: number, hostOffset: number, flags = COPIED): void {
  table.setUint32(at, hostOffset === 0 ? 0 : flags + Math.floor(hostOffset / TWO_32));
  table.setUint32(at + 4, hostOffset % TWO_32);
}

export function setCompressedEntry(table: DataView, at: number, hostOffset: number, length: number): void {
  const moreSectors = Math.floor((hostOffset + length - 1) / SECTOR) - Math.floor(hostOffset / SECTOR);
  setEntry(table, at, hostOffset, COMPRESSED + (moreSectors << SECTORS_SHIFT));
}

/** Where the data of an L2 entry is, up to the end of its last sector; undefined unless it is compressed. */
export function getCompressedEntry(table: DataView, at: number): { hostOffset: number; length: number } | undefined {
  const high = table.getUint32(at);
  if ((high & COMPRESSED) === 0) return undefined;
  const hostOffset = (high % 2 ** SECTORS_SHIFT) * TWO_32 + table.getUint32(at + 4);
  return { hostOffset, length: (((high - COMPRESSED) >>> SECTORS_SHIFT) + 1) * SECTOR - (hostOffset % SECTOR) };
}

/** The first cluster after the header and the L1 table. */
export function dataStart(virtualSize: number): number {
  return L1_OFFSET + alignUp(l1Entries(virtualSize) * ENTRY_SIZE, CLUSTER_SIZE);
}

/** The header, the L1 table and the refcounts, one cluster at a time, in file order. */
export function* metadataOf(layout: ImageLayout): Generator<readonly [hostOffset: number, bytes: Uint8Array]> {
  const { virtualSize, tables, end, l1Offset = L1_OFFSET, refcountOf = () => 1 } = layout;
  // The refcounts also count their own clusters.
  let blocks = 0;
  const tableClusters = (): number => Math.ceil(blocks / ENTRIES);
  const clusters = (): number => end / CLUSTER_SIZE + tableClusters() + blocks;
  while (blocks * REFCOUNTS < clusters()) blocks += 1;
  const blockOffset = (index: number): number => end + (tableClusters() + index) * CLUSTER_SIZE;

  yield [0, headerOf(layout, tableClusters())];
  yield* tableOf(l1Offset, l1Entries(virtualSize), (index) => tables[index] ?? 0, COPIED);
  yield* tableOf(end, blocks, blockOffset, 0);
  for (let index = 0; index < blocks; index++) {
    const used = Math.min(REFCOUNTS, clusters() - index * REFCOUNTS);
    const block = Buffer.alloc(CLUSTER_SIZE);
    for (let i = 0; i < used; i++) block.writeUInt16BE(refcountOf(index * REFCOUNTS + i), 2 * i);
    yield [blockOffset(index), block];
  }
}

/** An empty disk has one too, so that its table's cluster is in use. */
function l1Entries(virtualSize: number): number {
  return Math.max(1, Math.ceil(virtualSize / TABLE_COVERAGE));
}

function* tableOf(
  hostOffset: number,
  count: number,
  entryAt: (index: number) => number,
  flags: number,
): Generator<readonly [number, Uint8Array]> {
  for (let first = 0; first < count; first += ENTRIES) {
    const cluster = new Uint8Array(CLUSTER_SIZE);
    const view = viewOf(cluster);
    for (let i = 0; i < Math.min(ENTRIES, count - first); i++)
      setEntry(view, i * ENTRY_SIZE, entryAt(first + i), flags);
    yield [hostOffset + first * ENTRY_SIZE, cluster];
  }
}

function headerOf(layout: ImageLayout, refcountTableClusters: number): Uint8Array {
  const { virtualSize, end, l1Offset = L1_OFFSET, compression } = layout;
  const header = Buffer.alloc(CLUSTER_SIZE);
  header.write(QCOW2_MAGIC, "latin1");
  header.writeUInt32BE(3, 4);
  header.writeUInt32BE(Math.log2(CLUSTER_SIZE), 20);
  header.writeBigUInt64BE(BigInt(alignUp(virtualSize, SECTOR)), 24);
  header.writeUInt32BE(l1Entries(virtualSize), 36);
  header.writeBigUInt64BE(BigInt(l1Offset), 40);
  header.writeBigUInt64BE(BigInt(end), 48);
  header.writeUInt32BE(refcountTableClusters, 56);
  header.writeUInt32BE(REFCOUNT_ORDER, 96);
  header.writeUInt32BE(V3_LENGTH, 100);
  if (compression === "zstd") {
    header.writeBigUInt64BE(COMPRESSION_TYPE_BIT, 72);
    header.writeUInt32BE(V3_LENGTH + 8, 100);
    header[V3_LENGTH] = 1;
  }
  return header;
}
