/**
 * A dynamic VHD: a block allocation table (BAT), and blocks that each have a bitmap of sectors before their data.
 *
 * Virtual Hard Disk Image Format Specification 1.0, "Block Allocation Table and Data Blocks". A clear bit marks a sector
 * that was never written: it is the parent's in a differencing disk, and otherwise zeros. QEMU ignores the bitmap, but Xen
 * on LVM leaves the volume's old content in such sectors.
 */
import { hex, isZero, KIB, MIB, SECTOR } from "../helpers/bytes.ts";
import type { DiskImage, Extent, Need, Parsing, Warning } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { ExtentList } from "../parsing/extent-list.ts";
import { HostRuns } from "../parsing/host-runs.ts";
import { PagedTable } from "../parsing/paged-table.ts";
import { sectorRun, vhdBitmapLength, type SectorBitmap } from "../parsing/sector-bitmap.ts";
import { sizeText } from "../helpers/size-text.ts";
import type { DynamicHeader } from "./dynamic-header.ts";
import { printable } from "./fixed.ts";
import { diskSize, MAX_GEOMETRY, TYPE_DIFFERENCING, type VhdFooter } from "./footer.ts";
import { ask, type Asking } from "../parsing/ask.ts";

const BLOCK_FREE = 0xffff_ffff;

/** Bounds the memory of decoding one. 2 MiB is usual. */
const MAX_WHOLE_BLOCK = 16 * MIB;

const SKIP_LENGTH = 64 * KIB;

/** A geometry rounds off less than a cylinder. Further on, a block counts as data without being read. */
const MAX_CUT_OFF = 2 * MIB;

type Scan<T> = Generator<Need | readonly Extent[], T, Uint8Array | undefined>;

export class DynamicImage implements DiskImage {
  readonly format = "vpc";
  virtualSize: number;
  readonly features: readonly string[];
  readonly clusterSize: number;
  readonly exclusiveBlockSize: number;
  readonly #footer: VhdFooter;
  readonly #otherWarnings: readonly Warning[];
  readonly #header: DynamicHeader;
  readonly #hostSize: number | undefined;
  readonly #table: PagedTable;
  readonly #tableEnd: number;
  /** Sectors of the bitmap before each block: a bit per sector, in whole sectors. */
  readonly #bitmapSectors: number;
  readonly #hasParent: boolean;
  /** Where the size field ends the disk, if its geometry ends it earlier. */
  readonly #statedEnd: number;
  readonly #firstBit: SectorBitmap["firstBit"];
  #cutsOffData = false;
  #lastBitmap: { readonly entry: number; readonly bitmap: SectorBitmap } | undefined;

  /** @throws FormatError FORMAT_INVALID if the table extends beyond the file or is too small for the disk */
  constructor(footer: VhdFooter, header: DynamicHeader, hostSize: number | undefined, warnings: readonly Warning[]) {
    const { blockSize, maxTableEntries, tableOffset } = header;
    const covered = maxTableEntries * blockSize;
    this.virtualSize = diskSize(footer, covered);
    if (this.virtualSize > covered) {
      throw new FormatError(
        "FORMAT_INVALID",
        `the VHD's ${maxTableEntries} blocks of ${blockSize} bytes do not cover its virtual size of ${this.virtualSize} bytes`,
      );
    }
    this.#tableEnd = tableOffset + maxTableEntries * 4;
    if (hostSize !== undefined && this.#tableEnd > hostSize) {
      const end = hex(this.#tableEnd);
      throw new FormatError(
        "FORMAT_INVALID",
        `the VHD's block table ends at ${end}, outside the file (${hex(hostSize)})`,
        { remedy: REMEDY.truncatedOrCorrupt },
      );
    }
    const creator = `creator ${printable(footer.creatorApplication)}`;
    this.#hasParent = footer.type === TYPE_DIFFERENCING;
    this.features = [this.#hasParent ? "differencing" : "dynamic", `block size ${sizeText(blockSize)}`, creator];
    this.#footer = footer;
    this.#otherWarnings = warnings;
    this.#statedEnd = Math.max(this.virtualSize, Math.min(footer.currentSize, covered));
    // A block of a differencing disk need not show its first sector.
    this.clusterSize = blockSize;
    this.exclusiveBlockSize = this.#hasParent ? SECTOR : blockSize;
    this.#header = header;
    this.#hostSize = hostSize;
    this.#bitmapSectors = vhdBitmapLength(blockSize) / SECTOR;
    // As in blktap's libvhd, whose version 0.1 wrote the bits in the other order.
    this.#firstBit = footer.creatorApplication === "tap\0" && footer.creatorVersion === 1 ? "lowest" : "highest";
    this.#table = new PagedTable({ hostOffset: tableOffset, entryCount: maxTableEntries, littleEndian: false });
  }

  get warnings(): readonly Warning[] {
    return [...this.#otherWarnings, ...sizeWarnings(this.#footer, this.virtualSize, this.#cutsOffData)];
  }

  /**
   * Data beyond the geometry shows that the guest had the full size, as it has in Hyper-V. A parent may hold such data too.
   * This needs random access. A stream learns it too late, in `scan`.
   */
  *settleSize(): Parsing<void> {
    for (let at = this.virtualSize; at < this.#statedEnd && !this.#hasParent && !this.#cutsOffData;) {
      for (const extent of yield* this.extents(at, this.#statedEnd - at)) {
        yield* this.#checkZero(extent);
        at = extent.offset + extent.length;
      }
    }
    if (this.#hasParent || this.#cutsOffData) this.virtualSize = this.#statedEnd;
    this.#cutsOffData = false;
  }

  *#checkZero(extent: Extent): Asking<void> {
    if (extent.kind !== "data" || extent.stored.encoding !== "plain") return;
    const { offset, length, stored } = extent;
    this.#cutsOffData ||=
      offset + length > this.virtualSize + MAX_CUT_OFF || !isZero(yield* ask({ offset: stored.offset, length }));
  }

  extents(offset: number, length: number): Parsing<readonly Extent[]> {
    return this.#list(offset, length, false);
  }

  wholeBlocks(offset: number, length: number): Parsing<readonly Extent[]> {
    const isUsual = !this.#hasParent && this.#firstBit === "highest" && this.#header.blockSize <= MAX_WHOLE_BLOCK;
    return this.#list(offset, length, isUsual);
  }

  *#list(offset: number, length: number, asBlocks: boolean): Parsing<readonly Extent[]> {
    const { blockSize } = this.#header;
    const list = new ExtentList();
    for (let at = offset; at < offset + length && list.hasRoom();) {
      const skip = at % blockSize;
      let part = Math.min(blockSize - skip, offset + length - at);
      const entry = yield* this.#table.entry((at - skip) / blockSize);
      if (entry === BLOCK_FREE) list.add("hole", at, part);
      else if (asBlocks) {
        const stored = { offset: entry * SECTOR, length: this.#hostOffset(entry, skip, part) + part - entry * SECTOR };
        list.addEncoded(at, part, { encoding: "vhd-block", ...stored, decodedLength: blockSize, skip });
      } else part = this.#addRun(list, entry, yield* this.#bitmapOf(entry), at, part);
      at += part;
    }
    return list.finish();
  }

  /** Adds the sectors in one state from the virtual offset `at` on. @returns their length */
  #addRun(list: ExtentList, entry: number, bitmap: SectorBitmap, at: number, maxLength: number): number {
    const inBlock = at % this.#header.blockSize;
    const { isPresent, length } = sectorRun(bitmap, inBlock, maxLength);
    if (!isPresent && this.#hasParent) list.add("hole", at, length);
    else list.add(isPresent ? "data" : "zero", at, length, this.#hostOffset(entry, inBlock, length));
    return length;
  }

  *#bitmapOf(entry: number): Asking<SectorBitmap> {
    if (this.#lastBitmap?.entry === entry) return this.#lastBitmap.bitmap;
    const length = this.#bitmapSectors * SECTOR;
    const offset = this.#hostOffset(entry, -length, length);
    const bytes = new Uint8Array(yield* ask({ offset, length, shortAtEnd: true }));
    if (bytes.length < length) throw truncated(offset);
    const bitmap = { bytes, sectorSize: SECTOR, firstBit: this.#firstBit };
    this.#lastBitmap = { entry, bitmap };
    return bitmap;
  }

  *scan(): Scan<{ readonly virtualSize: number }> {
    if (this.#hasParent) throw new Error("a snapshot is never a stream");
    const { blockSize } = this.#header;
    const used = Math.ceil(this.#statedEnd / blockSize);
    const stride = this.#bitmapSectors + blockSize / SECTOR;
    const runs = new HostRuns(stride);
    for (let block = 0; block < used;) {
      const { first, entries } = yield* this.#table.pageOf(block);
      for (; block < used && block < first + entries.length; block++) {
        const entry = entries[block - first] ?? BLOCK_FREE;
        if (entry !== BLOCK_FREE) runs.add(block, entry);
      }
    }
    let passed = this.#tableEnd;
    for (const { block, host, count } of runs.inHostOrder()) {
      yield* discard(passed, Math.min(host * SECTOR, this.#hostSize ?? Infinity));
      for (let i = 0; i < count; i++) yield* this.#scanBlock((block + i) * blockSize, host + i * stride);
      passed = Math.max(passed, (host + count * stride) * SECTOR);
    }
    return { virtualSize: this.virtualSize };
  }

  *#scanBlock(offset: number, entry: number): Scan<void> {
    const end = Math.min(offset + this.#header.blockSize, this.virtualSize);
    const bitmap = yield* this.#bitmapOf(entry);
    for (let at = offset; at < end;) {
      const list = new ExtentList();
      while (at < end && list.hasRoom()) at += this.#addRun(list, entry, bitmap, at, end - at);
      const extents = list.finish();
      yield extents;
      for (const extent of extents) {
        if (extent.kind === "zero" && extent.hostOffset !== undefined)
          yield* discard(extent.hostOffset, extent.hostOffset + extent.length);
      }
    }
    const statedEnd = Math.min(offset + this.#header.blockSize, this.#statedEnd);
    for (let at = Math.max(offset, end); at < statedEnd;) {
      const list = new ExtentList();
      at += this.#addRun(list, entry, bitmap, at, statedEnd - at);
      for (const extent of list.finish()) yield* this.#checkZero(extent);
    }
  }

  /** The host offset of byte `inBlock` in the block at sector `entry`. Checks `length` bytes from there. */
  #hostOffset(entry: number, inBlock: number, length: number): number {
    const hostOffset = (entry + this.#bitmapSectors) * SECTOR + inBlock;
    const end = hostOffset + length;
    if (this.#hostSize !== undefined && end > this.#hostSize) {
      throw new FormatError(
        "FORMAT_CORRUPT",
        `the VHD block at sector ${entry} ends at ${hex(end)}, outside the file (${hex(this.#hostSize)})`,
        { remedy: REMEDY.truncatedOrCorrupt, context: { format: "vpc", sector: entry } },
      );
    }
    // A single pass discards the table's bytes after reading them, so no block may overlap it.
    if (hostOffset < this.#tableEnd && end > this.#header.tableOffset) {
      throw new FormatError("FORMAT_CORRUPT", `the VHD block at sector ${entry} overlaps the block table`);
    }
    return hostOffset;
  }
}

/** Reads unused bytes of a stream, since the driver keeps skipped ones in case they are announced later. */
function* discard(start: number, end: number): Asking<void> {
  for (let offset = start; offset < end; offset += SKIP_LENGTH) {
    const length = Math.min(SKIP_LENGTH, end - offset);
    if ((yield* ask({ offset, length, shortAtEnd: true })).length < length) throw truncated(end);
  }
}

function truncated(hostOffset: number): FormatError {
  return new FormatError("FORMAT_CORRUPT", `the VHD's block table refers to ${hex(hostOffset)}, outside the file`, {
    remedy: REMEDY.truncatedOrCorrupt,
  });
}

function sizeWarnings(footer: VhdFooter, virtualSize: number, cutsOffData: boolean): readonly Warning[] {
  const { currentSize, geometrySize } = footer;
  if (virtualSize >= currentSize) {
    const message = `the VHD's size field says ${currentSize} bytes and its geometry ${geometrySize}; ${virtualSize} was used`;
    return [0, currentSize, MAX_GEOMETRY].includes(geometrySize) ? [] : [{ code: "VPC_SIZE_DIFFERS", message }];
  }
  const message =
    `the disk size is taken from the VHD's geometry, ${virtualSize} bytes, as its creator ${printable(footer.creatorApplication)} does; ` +
    `its current size field says ${currentSize}`;
  if (!cutsOffData) return [{ code: "VPC_SIZED_BY_GEOMETRY", message, severity: "note" }];
  const lost = `the VHD has data beyond its geometry of ${virtualSize} bytes, which a stream shows too late; convert the unpacked local file, without a checksum, to get all ${currentSize}`;
  return [{ code: "VPC_SIZED_BY_GEOMETRY", message: lost }];
}
