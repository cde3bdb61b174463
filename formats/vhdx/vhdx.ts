/**
 * VHDX, Hyper-V's disk image ([MS-VHDX]): dynamic, fixed and differencing.
 *
 * The header section locates the log and the regions. The metadata region holds the sizes, and the BAT the host offset
 * of each payload block. A pending log is replayed into an in-memory overlay: every structure is read through it, and
 * payload that it changes becomes inline extents. Differencing disks are read through `links` only.
 *
 * `qemu-img map` shows a whole VHDX as data because its driver reports no allocation status. Here, blocks that read as
 * zeros are `zero` or `hole`.
 */
import { hex, MIB } from "../helpers/bytes.ts";
import type { DiskFormat, DiskImage, Extent, Need, Parsing, Warning } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { sectorRun, type SectorBitmap } from "../parsing/sector-bitmap.ts";
import { Bat, BAT_PAGE_LENGTH, type BatPage } from "./bat.ts";
import { ExtentList } from "../parsing/extent-list.ts";
import { HEADER_SECTION_USED, isVhdx, readHeader } from "./header.ts";
import { HostFile } from "./host-file.ts";
import { replayLog } from "./log.ts";
import { readMetadata, type DiskParameters } from "./metadata.ts";
import { identityOf } from "./parent-locator.ts";
import { readRegionTable, regionAt, type RegionTable } from "./region-table.ts";

export const vhdx: DiskFormat = {
  name: "vhdx",
  probe: (head) => isVhdx(head),
  *open(hostSize) {
    return new VhdxImage(yield* readStructures(hostSize, false));
  },
  *links(hostSize) {
    const opened = yield* readStructures(hostSize, true);
    const { parent } = opened.disk;
    return parent && { kind: "overlay", image: new VhdxImage(opened), parent };
  },
  snapshots: {
    imageName: /\.a?vhdx$/i,
    snapshotName: /\.avhdx$/i,
    *identify(hostSize) {
      const section = yield* new HostFile(hostSize, undefined).read(0, HEADER_SECTION_USED);
      return identityOf([readHeader(section, []).dataWriteGuid]);
    },
  },
};

function* readStructures(hostSize: number | undefined, allowsParent: boolean): Parsing<Opened> {
  const warnings: Warning[] = [];
  const stored = new HostFile(hostSize, undefined);
  const section = yield* stored.read(0, HEADER_SECTION_USED);
  const header = readHeader(section, warnings);
  let file = stored;
  if (header.logGuid !== undefined) {
    const { overlay, entryCount } = yield* replayLog(stored, header.logOffset, header.logLength, header.logGuid);
    file = new HostFile(hostSize, overlay);
    overlay.patch(section, 0);
    const message = `the VHDX was not closed cleanly: its log was replayed in memory (entries: ${entryCount}); the file is unchanged`;
    warnings.push({ code: "VHDX_LOG_REPLAYED", message });
  }
  const regions = readRegionTable(section, header, file.size, warnings);
  // In a stream the BAT may come before the metadata that gives its used length, so read its first page now.
  const batFirst = regions.bat.offset < regions.metadata.offset && regions.bat.length > 0;
  const batStart = batFirst
    ? yield* file.read(regions.bat.offset, Math.min(BAT_PAGE_LENGTH, regions.bat.length))
    : undefined;
  const disk = yield* readMetadata(file, regions.metadata, allowsParent);
  return { file, regions, disk, bat: new Bat(file, regions.bat, disk, batStart), warnings };
}

interface Opened {
  readonly file: HostFile;
  readonly regions: RegionTable;
  readonly disk: DiskParameters;
  readonly bat: Bat;
  readonly warnings: readonly Warning[];
}

class VhdxImage implements DiskImage {
  readonly format = "vhdx";
  readonly virtualSize: number;
  readonly features: readonly string[];
  readonly warnings: readonly Warning[];
  readonly clusterSize: number;
  readonly exclusiveBlockSize: number;
  readonly #file: HostFile;
  readonly #regions: RegionTable;
  readonly #blockSize: number;
  readonly #bat: Bat;
  readonly #disk: DiskParameters;
  #lastBitmap: { readonly block: number; readonly bitmap: SectorBitmap } | undefined;

  constructor({ file, regions, disk, bat, warnings }: Opened) {
    this.#file = file;
    this.#regions = regions;
    this.#blockSize = disk.blockSize;
    this.#disk = disk;
    // A partial block need not show its first sector.
    this.clusterSize = disk.blockSize;
    this.exclusiveBlockSize = disk.parent === undefined ? disk.blockSize : disk.logicalSectorSize;
    this.#bat = bat;
    this.virtualSize = disk.virtualSize;
    this.warnings = warnings;
    const allocation = disk.leaveBlocksAllocated ? "fixed" : "dynamic";
    this.features = [
      disk.parent === undefined ? allocation : "differencing",
      `block size ${disk.blockSize / MIB} MiB`,
      `logical sector size ${disk.logicalSectorSize}`,
    ];
  }

  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    const end = offset + length;
    const endBlock = Math.ceil(end / this.#blockSize);
    const list = new ExtentList();
    let at = offset;
    while (at < end && list.hasRoom()) {
      const page = yield* this.#bat.pageOf(Math.floor(at / this.#blockSize));
      const pageEnd = Math.min(end, page.endBlock * this.#blockSize);
      while (at < pageEnd && list.hasRoom()) {
        const block = Math.floor(at / this.#blockSize);
        const kind = page.kindOf(block);
        if (kind === "data" || kind === "partial") {
          const skip = at - block * this.#blockSize;
          const rest = Math.min(end - at, this.#blockSize - skip);
          const run = kind === "data" ? undefined : sectorRun(yield* this.#bitmapOf(block), skip, rest);
          if (run?.isPresent === false) {
            list.add("hole", at, run.length);
            at += run.length;
          } else at += this.#addPiece(list, at, this.#placeOf(page, block) + skip, run?.length ?? rest);
        } else {
          const runEnd = Math.min(end, page.endOfRun(block, endBlock) * this.#blockSize);
          list.add(kind, at, runEnd - at);
          at = runEnd;
        }
      }
    }
    return list.finish();
  }

  *scan(): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined> {
    if (this.#disk.parent !== undefined) throw new Error("a snapshot is never a stream");
    const list = new ExtentList();
    for (let block = 0; block < this.#bat.blockCount;) {
      const page: BatPage = yield* this.#page(block);
      for (const present of this.#inHostOrder(page, block)) {
        const start = present * this.#blockSize;
        const length = Math.min(this.#blockSize, this.virtualSize - start);
        const place = this.#placeOf(page, present);
        for (let done = 0; done < length;) {
          done += this.#addPiece(list, start + done, place + done, length - done);
          if (!list.hasRoom()) yield list.finish();
        }
      }
      // Announce before waiting for the next page. Unannounced ranges, including ZERO blocks, read as zeros.
      if (!list.isEmpty) yield list.finish();
      block = page.endBlock;
    }
    return { virtualSize: this.virtualSize };
  }

  *#bitmapOf(block: number): Parsing<SectorBitmap> {
    if (this.#lastBitmap?.block === block) return this.#lastBitmap.bitmap;
    const { offset, length } = yield* this.#bat.bitmapOf(block);
    this.#checkPlace(`the sector bitmap of block ${block}`, offset, length);
    const bytes = yield* this.#file.read(offset, length);
    const bitmap = { bytes, sectorSize: this.#disk.logicalSectorSize, firstBit: "lowest" } as const;
    this.#lastBitmap = { block, bitmap };
    return bitmap;
  }

  *#page(block: number): Generator<Need, BatPage, Uint8Array | undefined> {
    const parsing = this.#bat.pageOf(block);
    let step = parsing.next();
    while (step.done !== true) step = parsing.next((yield step.value) ?? new Uint8Array());
    return step.value;
  }

  /**
   * The blocks of a page that have data, by ascending host offset. A page has at most 2^17 entries and a host offset at
   * most 2^33 units of 1 MiB, so both fit one number, and numbers sort without a comparison function.
   */
  *#inHostOrder(page: BatPage, firstBlock: number): Generator<number> {
    const { endBlock } = page;
    const span = endBlock - firstBlock;
    let keys = new Float64Array();
    let count = 0;
    for (let block = firstBlock; block < endBlock;) {
      if (page.kindOf(block) !== "data") {
        block = page.endOfRun(block, endBlock);
        continue;
      }
      if (keys.length === 0) keys = new Float64Array(endBlock - block);
      keys[count++] = (page.hostOffsetOf(block) / MIB) * span + (block - firstBlock);
      block++;
    }
    for (const key of keys.subarray(0, count).toSorted()) yield firstBlock + (key % span);
  }

  /**
   * Adds up to `length` bytes of a data block, stopping at the next boundary of an overlay update.
   * @returns its length, at least 1
   */
  #addPiece(list: ExtentList, offset: number, hostOffset: number, length: number): number {
    const segment = this.#file.overlay?.segmentAt(hostOffset, hostOffset + length) ?? { kind: "file", length };
    if (segment.bytes !== undefined) list.addInline(offset, segment.bytes);
    else if (segment.kind === "zero") list.add("zero", offset, segment.length);
    else list.add("data", offset, segment.length, hostOffset);
    return segment.length;
  }

  /**
   * The host offset of a data block. The last block may be stored only up to the end of the disk.
   */
  #placeOf(page: BatPage, block: number): number {
    const hostOffset = page.hostOffsetOf(block);
    const length = Math.min(this.#blockSize, this.virtualSize - block * this.#blockSize);
    this.#checkPlace(`block ${block}`, hostOffset, length);
    return hostOffset;
  }

  /** @throws FormatError FORMAT_CORRUPT if the range is outside the file or overlaps a region */
  #checkPlace(what: string, hostOffset: number, length: number): void {
    const region = regionAt(this.#regions.occupied, hostOffset, length);
    const { size } = this.#file;
    if (region === undefined && (size === undefined || hostOffset + length <= size)) return;
    const where =
      region === undefined ? `lies outside the file (size ${hex(size ?? 0)})` : `overlaps the ${region.name}`;
    throw new FormatError("FORMAT_CORRUPT", `${what} at host offset ${hex(hostOffset)} ${where}`, {
      remedy: REMEDY.truncatedOrCorrupt,
    });
  }
}
