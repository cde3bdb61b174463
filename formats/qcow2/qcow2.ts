/**
 * qcow2, versions 2 and 3, as QEMU's docs/interop/qcow2.txt describes it.
 *
 * header → geometry → L1 table → L2 tables → extents. Tables are read on demand and a few are cached, so the cost of a
 * walk depends on the allocated size, not the virtual size. refusals.ts lists what is rejected. Only the active layer
 * is read; internal snapshots and bitmaps are just reported. Refcounts are ignored.
 */
import { sizeText } from "../helpers/size-text.ts";
import { HostBitmap } from "../parsing/alias-check.ts";
import { hasMagic, MIB } from "../helpers/bytes.ts";
import type { DiskFormat, DiskImage, DiskTables, Extent, Parsing, Warning } from "../disk-format.ts";
import { ExtentList } from "../parsing/extent-list.ts";
import { entriesOfTable, geometryOf, SUBCLUSTERS, type Geometry } from "./geometry.ts";
import { QCOW2_MAGIC, readHeader, type Header } from "./header.ts";
import { L1_PIECE_ENTRIES, l1Piece, tableLength, tableOffset } from "./l1-table.ts";
import { addEntries } from "./l2-table.ts";
import { RefcountWalk } from "./refcount-table.ts";
import { scanInHostOrder } from "./scan.ts";
import { TableCache } from "./table-cache.ts";
import { readTables } from "./table-order.ts";

export const qcow2: DiskFormat = {
  name: "qcow2",
  probe: (head) => hasMagic(head, QCOW2_MAGIC),
  *open(hostSize) {
    const header = yield* readHeader();
    return new Qcow2Image(header, geometryOf(header, hostSize));
  },
  *openOverlay(hostSize) {
    const header = yield* readHeader(true);
    return { image: new Qcow2Image(header, geometryOf(header, hostSize)), parent: header.backingFile };
  },
  *info() {
    const header = yield* readHeader(true);
    const { version, lazyRefcounts, corrupt, extendedL2 } = header;
    const data = {
      compat: version === 2 ? "0.10" : "1.1",
      "compression-type": header.compression,
      "refcount-bits": header.refcountBits,
      ...(version === 3 && { "lazy-refcounts": lazyRefcounts, corrupt, "extended-l2": extendedL2 }),
    };
    return {
      "cluster-size": 2 ** header.clusterBits,
      "backing-filename": header.backingFile,
      "backing-filename-format": header.extensions.backingFormat,
      "format-specific": { type: "qcow2", data },
    };
  },
  *links(hostSize) {
    const header = yield* readHeader(true);
    const { backingFile: name, extensions } = header;
    if (name === undefined) return undefined;
    return {
      kind: "overlay",
      image: new Qcow2Image(header, geometryOf(header, hostSize), OVERLAY_CACHE_LENGTH),
      parent: { name, format: extensions.backingFormat },
    };
  },
};

// The caches serve walks in small steps. Each holds at least two of the largest tables.
const L1_CACHE_LENGTH = 2 * MIB;
const L2_CACHE_LENGTH = 4 * MIB;
// A chain has up to 100 overlays, and is walked in ascending order.
const OVERLAY_CACHE_LENGTH = MIB / 4;

// Limits the L2 tables that one `extents` call reads, so the first extents do not wait for the map of the whole disk.
// This covers 32 GiB in 64 KiB clusters.
const MAX_L2_LENGTH_PER_ANSWER = 4 * MIB;

class Qcow2Image implements DiskImage {
  readonly format = "qcow2";
  readonly virtualSize: number;
  readonly features: readonly string[];
  readonly warnings: readonly Warning[];
  readonly #header: Header;
  readonly #geometry: Geometry;
  readonly #l1Cache = new TableCache(L1_CACHE_LENGTH);
  readonly #l2Cache: TableCache;
  #isL1Checked = false;

  constructor(header: Header, geometry: Geometry, l2CacheLength = L2_CACHE_LENGTH) {
    this.#l2Cache = new TableCache(l2CacheLength);
    this.virtualSize = geometry.virtualSize;
    this.features = featuresOf(header);
    this.warnings = [...warningsOf(header, geometry), ...notesOf(header)];
    this.#header = header;
    this.#geometry = geometry;
  }

  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    if (!this.#isL1Checked) yield* this.#checkL1();
    const geometry = this.#geometry;
    const { clusterSize, tableCoverage } = geometry;
    const end = offset + length;
    const list = new ExtentList({ start: offset, end });
    let l2Length = 0;
    let index = Math.floor(offset / tableCoverage);
    while (index * tableCoverage < end) {
      const pieceFirst = index - (index % L1_PIECE_ENTRIES);
      const need = l1Piece(geometry, pieceFirst);
      const piece = yield* this.#l1Cache.read(need.offset, need.length);
      const pieceEnd = pieceFirst + need.length / 8;
      for (; index < pieceEnd && index * tableCoverage < end; index++) {
        const start = index * tableCoverage;
        const tableAt = tableOffset(piece, pieceFirst, index, geometry);
        if (tableAt === 0) {
          list.add("hole", start, tableCoverage);
          continue;
        }
        if (!list.hasRoom(SUBCLUSTERS) || (l2Length >= MAX_L2_LENGTH_PER_ANSWER && !list.isEmpty)) return list.finish();
        const table = yield* this.#l2Cache.read(tableAt, tableLength(geometry, index));
        l2Length += clusterSize;
        const first = Math.max(0, Math.floor((offset - start) / clusterSize));
        const last = Math.min(entriesOfTable(geometry, index), Math.ceil((end - start) / clusterSize));
        if (addEntries(table, { first, end: last, start }, geometry, list) < last) return list.finish();
      }
    }
    return list.finish();
  }

  /** Rejects L1 entries that share an L2 table. Data clusters, unlike tables, may be shared through refcounts. */
  *#checkL1(): Parsing<void> {
    const geometry = this.#geometry;
    const bitmap = new HostBitmap();
    for (let first = 0; first < geometry.l1Entries; first += L1_PIECE_ENTRIES) {
      const { offset, length } = l1Piece(geometry, first);
      const piece = yield* this.#l1Cache.read(offset, length);
      for (let index = first; index < first + length / 8; index++) {
        const tableAt = tableOffset(piece, first, index, geometry);
        if (tableAt !== 0) bitmap.claim(tableAt, geometry.clusterSize);
      }
    }
    this.#isL1Checked = true;
  }

  tables(): Parsing<DiskTables> {
    return readTables(this.#geometry);
  }

  scan(): ReturnType<DiskImage["scan"]> {
    const { refcountTableOffset: offset, refcountTableClusters, lengthRead } = this.#header;
    const table = { offset, length: refcountTableClusters * this.#geometry.clusterSize };
    return scanInHostOrder(this.#geometry, new RefcountWalk(table, this.#geometry, lengthRead));
  }
}

function featuresOf(header: Header): string[] {
  const features = [
    `version ${header.version}`,
    `cluster size ${sizeText(2 ** header.clusterBits)}`,
    `compression ${header.compression}`,
  ];
  if (header.extendedL2) features.push("extended L2");
  if (header.lazyRefcounts) features.push("lazy refcounts");
  if (header.snapshotCount > 0) features.push(`${counted(header.snapshotCount, "internal snapshot")} (not imported)`);
  const { bitmapCount } = header.extensions;
  if (bitmapCount > 0) features.push(`${counted(bitmapCount, "persistent bitmap")} (not imported)`);
  return features;
}

function notesOf({ snapshotCount, extensions }: Header): Warning[] {
  const dropped = [
    ["QCOW2_SNAPSHOTS_DROPPED", snapshotCount, "internal snapshot"],
    ["QCOW2_BITMAPS_DROPPED", extensions.bitmapCount, "persistent bitmap"],
  ] as const;
  return dropped
    .filter(([, count]) => count > 0)
    .map(([code, count, noun]) => ({
      code,
      message: `only the current disk is imported, without its ${counted(count, noun)}`,
    }));
}

function warningsOf(header: Header, geometry: Geometry): Warning[] {
  const warnings: Warning[] = [];
  if (header.corrupt) {
    warnings.push({
      code: "QCOW2_CORRUPT",
      message: "the image is marked corrupt: QEMU found inconsistent metadata, and the disk may contain wrong data",
    });
  }
  if (header.dirty) {
    warnings.push({
      code: "QCOW2_DIRTY",
      message: "the image was not closed properly: its refcounts may be stale, which does not matter for reading",
    });
  }
  if (header.size !== geometry.virtualSize) {
    warnings.push({
      code: "QCOW2_PARTIAL_SECTOR",
      message: `the virtual size ${header.size} is not a multiple of 512: the partial last sector is dropped, as in QEMU`,
    });
  }
  return warnings;
}

function counted(count: number, noun: string): string {
  return count === 1 ? `1 ${noun}` : `${count} ${noun}s`;
}
