/**
 * The expanding image of Parallels and Virtuozzo (`.hds`), as QEMU's docs/interop/parallels.rst describes it: a header, a block
 * allocation table (BAT) with one 32-bit entry per cluster, and the clusters, all little-endian.
 *
 * Only the DiskDescriptor.xml beside an image tells whether it is a snapshot or a part of a split disk, and that is not read.
 * Unlike QEMU, this treats a cluster beyond the end of the file as an error rather than zeros.
 */
import { ask } from "./parsing/ask.ts";
import { hasMagic, hex, MIB, SECTOR, u64le, viewOf } from "./helpers/bytes.ts";
import type { DiskFormat, DiskImage, Extent, Need, Parsing, Warning } from "./disk-format.ts";
import { FormatError, REMEDY } from "./errors.ts";
import { ExtentList, plainExtent } from "./parsing/extent-list.ts";
import { announce, HostRuns } from "./parsing/host-runs.ts";
import { PagedTable } from "./parsing/paged-table.ts";
import { sizeText } from "./helpers/size-text.ts";

const HEADER_LENGTH = 64;
/** BAT entries count sectors under the first, and clusters under the second. */
const OLD_MAGIC = "WithoutFreeSpace";
const MAGIC = "WithouFreSpacExt";
const VERSION = 2;
const IN_USE = 0x746f_6e59;

const MAX_CLUSTER_SIZE = 256 * MIB;
/** QEMU's limit. */
const MAX_CLUSTERS = 2 ** 29;

interface Header {
  readonly virtualSize: number;
  readonly clusterSize: number;
  readonly clusterCount: number;
  /** The bytes that a BAT entry counts in. */
  readonly unit: number;
  readonly isInUse: boolean;
}

export const parallels: DiskFormat = {
  name: "parallels",
  probe: (head) => hasMagic(head, MAGIC) || hasMagic(head, OLD_MAGIC),
  *open(hostSize) {
    return new ParallelsImage(decodeHeader(yield* ask({ offset: 0, length: HEADER_LENGTH })), hostSize);
  },
};

const ONE_LAYER: Warning = {
  code: "PARALLELS_ONE_LAYER",
  message:
    "only this file was read: it is not the whole disk if the VM has snapshots or a split disk, or is a linked clone",
};

const NOT_CLOSED: Warning = {
  code: "PARALLELS_IN_USE",
  message: "the image is in use or was not closed properly, so its last writes may be missing",
};

class ParallelsImage implements DiskImage {
  readonly format = "parallels";
  readonly virtualSize: number;
  readonly features: readonly string[];
  readonly warnings: readonly Warning[];
  readonly exclusiveBlockSize: number;
  readonly #header: Header;
  readonly #hostSize: number;
  readonly #bat: PagedTable;

  constructor(header: Header, hostSize = Number.MAX_SAFE_INTEGER) {
    this.virtualSize = header.virtualSize;
    this.features = [`cluster size ${sizeText(header.clusterSize)}`];
    this.warnings = header.isInUse ? [ONE_LAYER, NOT_CLOSED] : [ONE_LAYER];
    this.exclusiveBlockSize = header.clusterSize;
    this.#header = header;
    this.#hostSize = hostSize;
    this.#bat = new PagedTable({ hostOffset: HEADER_LENGTH, entryCount: header.clusterCount, littleEndian: true });
  }

  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    const { clusterSize } = this.#header;
    const list = new ExtentList();
    for (let at = offset; at < offset + length && list.hasRoom();) {
      const inCluster = at % clusterSize;
      const part = Math.min(clusterSize - inCluster, offset + length - at);
      const entry = yield* this.#bat.entry((at - inCluster) / clusterSize);
      if (entry === 0) list.add("hole", at, part);
      else list.add("data", at, part, this.#hostOffset(entry, inCluster + part) + inCluster);
      at += part;
    }
    return list.finish();
  }

  *scan(): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined> {
    const { clusterSize, unit } = this.#header;
    const runs = new HostRuns(clusterSize / unit);
    for (let cluster = 0; cluster * clusterSize < this.virtualSize; cluster++) {
      const entry = yield* this.#bat.entry(cluster);
      if (entry !== 0) runs.add(cluster, entry);
    }
    yield* announce(this.#runExtents(runs));
    return { virtualSize: this.virtualSize };
  }

  *#runExtents(runs: HostRuns): Generator<Extent, void, undefined> {
    const { clusterSize } = this.#header;
    for (const { block, host, count } of runs.inHostOrder()) {
      const length = Math.min(count * clusterSize, this.virtualSize - block * clusterSize);
      yield plainExtent(block * clusterSize, length, this.#hostOffset(host, length));
    }
  }

  /** Checks that `length` bytes from there lie between the BAT and the end of the file. */
  #hostOffset(entry: number, length: number): number {
    const offset = entry * this.#header.unit;
    if (offset >= HEADER_LENGTH + 4 * this.#header.clusterCount && offset + length <= this.#hostSize) return offset;
    throw new FormatError("FORMAT_CORRUPT", `the cluster at ${hex(offset)} lies outside the file's data area`, {
      remedy: REMEDY.truncatedOrCorrupt,
    });
  }
}

function decodeHeader(bytes: Uint8Array): Header {
  if (!parallels.probe(bytes, undefined))
    throw new FormatError("FORMAT_UNRECOGNISED", "the file is not a Parallels image");
  const view = viewOf(bytes);
  const u32 = (at: number): number => view.getUint32(at, true);
  if (u32(16) !== VERSION)
    throw new FormatError("FORMAT_UNSUPPORTED", `Parallels version ${u32(16)} is not supported, only ${VERSION}`);
  const [isOld, clusterSize, clusterCount] = [hasMagic(bytes, OLD_MAGIC), u32(28) * SECTOR, u32(32)];
  if (clusterSize === 0 || clusterSize > MAX_CLUSTER_SIZE) {
    const message = `Parallels cluster size ${clusterSize} is not from ${SECTOR} to ${MAX_CLUSTER_SIZE}`;
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", message);
  }
  if (clusterCount > MAX_CLUSTERS) {
    const message = `Parallels cluster count ${clusterCount} exceeds the limit of ${MAX_CLUSTERS}`;
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", message);
  }
  const virtualSize = (isOld ? u32(36) : u64le(view, 36, "disk size")) * SECTOR;
  if (virtualSize > Math.min(clusterCount * clusterSize, Number.MAX_SAFE_INTEGER)) {
    const message = `the Parallels disk size ${virtualSize} is larger than its ${clusterCount} clusters of ${clusterSize} bytes`;
    throw new FormatError("FORMAT_INVALID", message);
  }
  return { virtualSize, clusterSize, clusterCount, unit: isOld ? SECTOR : clusterSize, isInUse: u32(44) === IN_USE };
}
