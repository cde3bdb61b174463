/**
 * VDI, the disk image of VirtualBox, version 1.1: dynamic, static and differencing.
 *
 * The vendor publishes no specification. Field names follow VirtualBox's `VDICore.h`, and the layout was checked
 * against files from qemu-img 7.2. A file has a header, a block map with one 32-bit entry per block, and the blocks,
 * all little-endian.
 *
 * Unlike QEMU, this supports block sizes other than 1 MiB, treats a block beyond the end of the file as an error rather
 * than zeros, and reads a differencing image through `links` only. Undo images, other versions and extra bytes per
 * block are unsupported.
 */
import { ask, type Asking } from "./parsing/ask.ts";
import { alignUp, hex, isAligned, isPowerOfTwo, KIB, MIB, SECTOR, u64le, viewOf } from "./helpers/bytes.ts";
import type { DiskFormat, DiskImage, Extent, Identity, Need, Parsing } from "./disk-format.ts";
import { followOr, FormatError, REMEDY } from "./errors.ts";
import { ExtentList, plainExtent } from "./parsing/extent-list.ts";
import { announce, HostRuns } from "./parsing/host-runs.ts";
import { PagedTable } from "./parsing/paged-table.ts";
import { sizeText } from "./helpers/size-text.ts";
import { guidAt, GUID_LENGTH, isNilGuid } from "./helpers/guid.ts";

const HEADER_LENGTH = 512; // the pre-header of 72 bytes and the header of version 1.1, 400 bytes
const SIGNATURE_AT = 64;
const SIGNATURE = 0xbeda107f;
const VERSION_1_1 = 0x0001_0001;

/** Each is a UUID, followed by the UUID of that image's last modification. */
const IDENTITY_AT = 392;
const PARENT_AT = 424;

const TYPE_DYNAMIC = 1;
const TYPE_STATIC = 2;
const TYPE_UNDO = 3;
const TYPE_DIFFERENCING = 4;

/** Block map entries with a special meaning. */
const BLOCK_FREE = 0xffff_ffff; // never written
const BLOCK_ZERO = 0xffff_fffe; // discarded: reads as zeros

const MIN_BLOCK_SIZE = 4 * KIB;
const MAX_BLOCK_SIZE = 256 * MIB;
const MAX_BLOCKS = 0x2000_0000; // 512 TiB of 1 MiB blocks; qemu's limit is just below

const CLONE = "VBoxManage clonemedium disk <this image> <new image>";

interface VdiHeader {
  readonly type: number;
  /** Host offsets in bytes. */
  readonly blockMapOffset: number;
  readonly dataOffset: number;
  readonly virtualSize: number;
  readonly blockSize: number;
  readonly blockCount: number;
  readonly identity: Identity;
  readonly parent: Identity;
}

export const vdi: DiskFormat = {
  name: "vdi",
  probe: (head) => head.length >= SIGNATURE_AT + 4 && viewOf(head).getUint32(SIGNATURE_AT, true) === SIGNATURE,
  *open(hostSize) {
    const header = yield* readHeader();
    if (header.type === TYPE_DIFFERENCING) {
      throw new FormatError("FORMAT_UNSUPPORTED", "this VDI is a differencing image: it needs its parent", {
        remedy: followOr(`copy the chain to one new image: ${CLONE}.`),
      });
    }
    return new VdiImage(header, hostSize);
  },
  *links(hostSize) {
    const header = yield* readHeader();
    if (header.type !== TYPE_DIFFERENCING) return undefined;
    return { kind: "overlay", image: new VdiImage(header, hostSize), parent: { names: [], identity: header.parent } };
  },
  snapshots: {
    imageName: /\.vdi$/i,
    snapshotName: /^\{[\da-f-]{36}\}\.vdi$/i,
    *identify() {
      return (yield* readHeader()).identity;
    },
  },
};

function* readHeader(): Asking<VdiHeader> {
  return decodeHeader(yield* ask({ offset: 0, length: HEADER_LENGTH }));
}

class VdiImage implements DiskImage {
  readonly format = "vdi";
  readonly virtualSize: number;
  readonly features: readonly string[];
  readonly warnings = [];
  readonly clusterSize: number;
  readonly exclusiveBlockSize: number;
  readonly #header: VdiHeader;
  readonly #hostSize: number | undefined;
  readonly #blockMap: PagedTable;

  constructor(header: VdiHeader, hostSize: number | undefined) {
    const mapEnd = header.blockMapOffset + header.blockCount * 4;
    if (hostSize !== undefined && mapEnd > hostSize) {
      throw new FormatError(
        "FORMAT_INVALID",
        `the block map ends at ${hex(mapEnd)}, outside the file (${hex(hostSize)})`,
        { remedy: REMEDY.truncatedOrCorrupt },
      );
    }
    this.virtualSize = header.virtualSize;
    const allocation = header.type === TYPE_STATIC ? "static" : "dynamic";
    this.features = [
      header.type === TYPE_DIFFERENCING ? "differencing" : allocation,
      `block size ${sizeText(header.blockSize)}`,
    ];
    this.clusterSize = header.blockSize;
    this.exclusiveBlockSize = header.blockSize;
    this.#header = header;
    this.#hostSize = hostSize;
    this.#blockMap = new PagedTable({
      hostOffset: header.blockMapOffset,
      entryCount: header.blockCount,
      littleEndian: true,
    });
  }

  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    const { blockSize } = this.#header;
    const list = new ExtentList();
    let at = offset;
    while (at < offset + length && list.hasRoom()) {
      const inBlock = at % blockSize;
      const part = Math.min(blockSize - inBlock, offset + length - at);
      const entry = yield* this.#blockMap.entry((at - inBlock) / blockSize);
      if (entry === BLOCK_FREE) list.add("hole", at, part);
      else if (entry === BLOCK_ZERO) list.add("zero", at, part);
      else list.add("data", at, part, this.#hostOffset(entry, inBlock, part));
      at += part;
    }
    return list.finish();
  }

  *scan(): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined> {
    if (this.#header.type === TYPE_DIFFERENCING) throw new Error("a snapshot is never a stream");
    const { blockSize } = this.#header;
    const used = Math.ceil(this.virtualSize / blockSize);
    const runs = new HostRuns(1);
    for (let block = 0; block < used;) {
      const { first, entries } = yield* this.#blockMap.pageOf(block);
      for (; block < used && block < first + entries.length; block++) {
        const entry = entries[block - first] ?? BLOCK_FREE;
        if (entry < BLOCK_ZERO) runs.add(block, entry);
      }
    }
    yield* announce(this.#runExtents(runs));
    return { virtualSize: this.virtualSize };
  }

  *#runExtents(runs: HostRuns): Generator<Extent, void, undefined> {
    const { blockSize } = this.#header;
    for (const { block, host, count } of runs.inHostOrder()) {
      const offset = block * blockSize;
      const length = Math.min(count * blockSize, this.virtualSize - offset);
      yield plainExtent(offset, length, this.#hostOffset(host, 0, length));
    }
  }

  /**
   * The host offset of byte `inBlock` in stored block `entry`. Checks that `length` bytes from there are in the file.
   */
  #hostOffset(entry: number, inBlock: number, length: number): number {
    const hostOffset = this.#header.dataOffset + entry * this.#header.blockSize + inBlock;
    const end = hostOffset + length;
    if (end > (this.#hostSize ?? Number.MAX_SAFE_INTEGER)) {
      const size = this.#hostSize === undefined ? "of any possible size" : `(${hex(this.#hostSize)})`;
      throw new FormatError("FORMAT_CORRUPT", `block ${entry} ends at ${hex(end)}, outside the file ${size}`, {
        remedy: REMEDY.truncatedOrCorrupt,
        context: { format: "vdi", block: entry },
      });
    }
    return hostOffset;
  }
}

function decodeHeader(bytes: Uint8Array): VdiHeader {
  const view = viewOf(bytes);
  const u32 = (at: number): number => view.getUint32(at, true);
  if (u32(SIGNATURE_AT) !== SIGNATURE) throw new FormatError("FORMAT_UNRECOGNISED", "the file is not a VDI image");
  if (u32(68) !== VERSION_1_1) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      `VDI version ${u32(68) >>> 16}.${u32(68) & 0xffff} is not supported, only 1.1`,
      {
        remedy: "Copy the image with VirtualBox: VBoxManage clonemedium disk <this image> <new image>.",
      },
    );
  }
  const type = u32(76);
  checkType(type, bytes.subarray(PARENT_AT, PARENT_AT + 2 * GUID_LENGTH));
  if (u32(360) !== SECTOR)
    throw new FormatError("FORMAT_UNSUPPORTED", `VDI sector size ${u32(360)} is not supported, only 512`);
  if (u32(380) !== 0)
    throw new FormatError("FORMAT_UNSUPPORTED", `a VDI with ${u32(380)} extra bytes per block is not supported`);
  const header = {
    type,
    blockMapOffset: u32(340),
    dataOffset: u32(344),
    virtualSize: alignUp(u64le(view, 368, "disk size"), SECTOR), // qemu rounds an odd size up too
    blockSize: u32(376),
    blockCount: u32(384),
    identity: identityAt(bytes, IDENTITY_AT),
    parent: identityAt(bytes, PARENT_AT),
  };
  checkLayout(header);
  return header;
}

function identityAt(bytes: Uint8Array, at: number): Identity {
  const uuidAt = (from: number): string | undefined =>
    isNilGuid(bytes, from) ? undefined : guidAt(bytes, from).toLowerCase();
  const uuid = uuidAt(at);
  return { ids: uuid === undefined ? [] : [`UUID ${uuid}`], revision: uuidAt(at + GUID_LENGTH) };
}

/** @param links the UUIDs of the linked and the parent image; all zeros in a standalone image */
function checkType(type: number, links: Uint8Array): void {
  if (type === TYPE_DIFFERENCING) return;
  const remedy = `Copy the chain to one new image first: ${CLONE}.`;
  if (type === TYPE_UNDO)
    throw new FormatError("FORMAT_UNSUPPORTED", "this VDI is an undo image: it needs its parent", { remedy });
  if (type !== TYPE_DYNAMIC && type !== TYPE_STATIC) {
    throw new FormatError("FORMAT_UNSUPPORTED", `VDI image type ${type} is not supported`);
  }
  if (links.some((byte) => byte !== 0)) {
    throw new FormatError("FORMAT_UNSUPPORTED", "this VDI refers to a parent image, which is not supported", {
      remedy,
    });
  }
}

function checkLayout({ blockMapOffset, dataOffset, virtualSize, blockSize, blockCount }: VdiHeader): void {
  if (!isPowerOfTwo(blockSize) || blockSize < MIN_BLOCK_SIZE || blockSize > MAX_BLOCK_SIZE) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `VDI block size ${blockSize} is not a power of two from ${MIN_BLOCK_SIZE} to ${MAX_BLOCK_SIZE}`,
    );
  }
  if (blockCount > MAX_BLOCKS) {
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `VDI block count ${blockCount} exceeds the limit of ${MAX_BLOCKS}`);
  }
  if (virtualSize > blockCount * blockSize) {
    throw new FormatError(
      "FORMAT_INVALID",
      `the VDI's disk size ${virtualSize} is larger than its ${blockCount} blocks of ${blockSize} bytes`,
    );
  }
  if (blockMapOffset < HEADER_LENGTH || !isAligned(blockMapOffset, SECTOR)) {
    throw new FormatError("FORMAT_INVALID", `the VDI's block map offset ${hex(blockMapOffset)} is invalid`);
  }
  // The blocks must follow the map, because a single pass discards the map's bytes after reading them.
  if (dataOffset < blockMapOffset + blockCount * 4 || !isAligned(dataOffset, SECTOR)) {
    throw new FormatError("FORMAT_INVALID", `the VDI's data offset ${hex(dataOffset)} is invalid`);
  }
}
