/**
 * VMDK, the disk image of VMware: one sparse extent that is the whole disk (monolithicSparse, streamOptimized).
 *
 * VMware "Virtual Disk Format 5.0", hosted sparse and stream-optimized extents, versions 1 to 3. Checked against
 * qemu-img 7.2, whose stream-optimized files have their tables first and no end-of-stream marker.
 *
 * Unlike QEMU, this rejects a single extent of a split disk and a grain beyond the end of the file. Descriptor files
 * and disks with a parent (snapshots, linked clones) are read through `links` only.
 */
import { ask, type Asking } from "../parsing/ask.ts";
import { hasMagic, hex, MIB, SECTOR } from "../helpers/bytes.ts";
import type { DiskFormat, DiskImage, ExtentLink, Parsing, Warning } from "../disk-format.ts";
import { followOr, FormatError, REMEDY } from "../errors.ts";
import { namedRaw } from "../raw.ts";
import {
  checkEmbeddedDescriptor,
  CLONE_FIRST,
  isDescriptorFile,
  MAX_DESCRIPTOR_LENGTH,
  parseDescriptor,
  refuseDescriptorFile,
  refuseDevice,
  refuseLoneExtent,
  refuseParent,
  shown,
  type DescribedExtent,
  type Descriptor,
} from "./descriptor.ts";
import { GrainTables } from "./grain-tables.ts";
import { readFooter } from "./markers.ts";
import { openSeSparse, SE_SPARSE_MAGIC } from "./se-sparse.ts";
import { SparseImage } from "./sparse-image.ts";
import { decodeSparseHeader, SPARSE_HEADER_LENGTH, SPARSE_MAGIC, type SparseHeader } from "./sparse-header.ts";
import { COWD_MAGIC, readCowdHeader } from "./vmfs-sparse.ts";

const MAX_DESCRIPTOR_OFFSET = 64 * MIB; // 512 in every known file; this bounds how far a stream is read to find it

type OpenExtent = (hostSize: number) => Parsing<DiskImage>;

/** By the type in the descriptor. */
const EXTENT_TYPES: Readonly<Record<string, OpenExtent>> = {
  FLAT: (hostSize) => namedRaw.open(hostSize),
  VMFS: (hostSize) => namedRaw.open(hostSize),
  *SPARSE(hostSize) {
    return yield* openSparse(sparseHeaderOf(yield* readStart()), hostSize, []);
  },
};

const SNAPSHOT_EXTENT_TYPES: Readonly<Record<string, OpenExtent>> = {
  ...EXTENT_TYPES,
  *VMFSSPARSE(hostSize) {
    return yield* openSparse(yield* readCowdHeader(), hostSize, []);
  },
  SESPARSE: openSeSparse,
};

export const vmdk: DiskFormat = {
  name: "vmdk",
  probe: (head) =>
    [SPARSE_MAGIC, COWD_MAGIC, SE_SPARSE_MAGIC].some((magic) => hasMagic(head, magic)) || isDescriptorFile(head),
  *open(hostSize) {
    const start = yield* readStart();
    if (isDescriptorFile(start)) return refuseDescriptorFile(parseDescriptor(yield* readDescriptorFile()));
    const header = sparseHeaderOf(start);
    const descriptor = yield* readEmbeddedDescriptor(header);
    refuseParent(descriptor);
    return yield* openSparse(header, hostSize, checkWholeDisk(header, descriptor));
  },
  *links(hostSize) {
    const { descriptor, header } = yield* findDescriptor(hostSize);
    const { parent } = descriptor;
    if (header === undefined) return { kind: "extents", extents: extentsOf(descriptor), parent };
    if (parent === undefined) return undefined;
    return { kind: "overlay", image: yield* openSparse(header, hostSize, checkWholeDisk(header, descriptor)), parent };
  },
  *info(hostSize, name) {
    // A stream of unknown length is described from its first bytes, which may hold the whole descriptor.
    const { descriptor, header } = yield* findDescriptor(Number.isFinite(hostSize) ? hostSize : 0);
    const { cids, createType, parent } = descriptor;
    const folder = name.slice(0, name.lastIndexOf("/") + 1);
    const extents = header
      ? [
          {
            filename: name,
            format: "",
            "virtual-size": header.virtualSize,
            "cluster-size": header.grainSize,
            ...(header.compressed && { compressed: true }),
          },
        ]
      : descriptor.extents.map(({ fileName, type, sizeInSectors }) => ({
          filename: fileName.startsWith("/") ? fileName : folder + fileName,
          format: type,
          "virtual-size": sizeInSectors * SECTOR,
        }));
    return {
      "cluster-size": header?.grainSize,
      "backing-filename": parent?.names[0],
      "backing-filename-format": parent && "vmdk",
      "format-specific": {
        type: "vmdk",
        data: { cid: cids.own, "parent-cid": cids.parent, "create-type": createType, extents },
      },
    };
  },
  snapshots: {
    imageName: /\.vmdk$/i,
    snapshotName: /(?:-\d{6}|^\{[\da-f-]{36}\})\.vmdk$/i,
    *identify(hostSize) {
      return (yield* findDescriptor(hostSize)).descriptor.identity;
    },
  },
};

/** The extents of a disk without a parent. @param bytes the start of a descriptor file of `size` bytes */
export function linkedExtents(bytes: Uint8Array, size: number): ExtentLink[] {
  const descriptor = parseDescriptorFile(bytes, size);
  refuseParent(descriptor);
  return extentsOf(descriptor);
}

/** `header` is that of the sparse extent in which the descriptor is embedded, if it is. */
function* findDescriptor(hostSize: number): Asking<{ descriptor: Descriptor; header?: SparseHeader }> {
  const start = yield* readStart();
  if (isDescriptorFile(start)) return { descriptor: parseDescriptorFile(yield* readDescriptorFile(), hostSize) };
  const header = sparseHeaderOf(start);
  return { descriptor: yield* readEmbeddedDescriptor(header), header };
}

function parseDescriptorFile(bytes: Uint8Array, size: number): Descriptor {
  if (size > MAX_DESCRIPTOR_LENGTH) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the VMDK descriptor exceeds the limit of ${MAX_DESCRIPTOR_LENGTH} bytes`,
    );
  }
  return parseDescriptor(bytes, true);
}

function extentsOf(descriptor: Descriptor): ExtentLink[] {
  refuseDevice(descriptor);
  const { extents, parent } = descriptor;
  const types = parent === undefined ? EXTENT_TYPES : SNAPSHOT_EXTENT_TYPES;
  const links = extents.filter(({ sizeInSectors }) => sizeInSectors > 0).map((one) => linkTo(one, types[one.type]));
  if (links.length === 0) throw new FormatError("FORMAT_INVALID", "the VMDK descriptor lists no extent");
  return links;
}

function linkTo(
  { type, fileName: name, declaredName, sizeInSectors, offsetInSectors = 0 }: DescribedExtent,
  openExtent: OpenExtent | undefined,
): ExtentLink {
  const size = sizeInSectors * SECTOR;
  if (type === "ZERO") return { size, file: undefined };
  if (openExtent === undefined) {
    throw new FormatError("FORMAT_UNSUPPORTED", `the VMDK extent ${shown(name)} has the unsupported type ${type}`, {
      remedy: CLONE_FIRST,
    });
  }
  const open = function* (hostSize: number): Parsing<DiskImage> {
    const image = yield* openExtent(hostSize);
    const capacity = image.format === "raw" ? hostSize : (image.virtualSize ?? 0);
    if (capacity < size) {
      throw new FormatError(
        "FORMAT_CORRUPT",
        `the VMDK extent ${shown(name)} holds ${capacity} bytes, but the descriptor says ${size}`,
      );
    }
    return image;
  };
  return { size, file: { name, otherName: declaredName, offset: offsetInSectors * SECTOR, open } };
}

function sparseHeaderOf(start: Uint8Array): SparseHeader {
  refuseOtherExtents(start);
  if (!hasMagic(start, SPARSE_MAGIC)) throw new FormatError("FORMAT_UNRECOGNISED", "the file is not a VMDK image");
  if (start.length < SPARSE_HEADER_LENGTH) {
    throw new FormatError("FORMAT_INVALID", `the VMDK is truncated inside its header, after ${start.length} bytes`, {
      remedy: REMEDY.truncated,
    });
  }
  return decodeSparseHeader(start);
}

function* openSparse(
  header: SparseHeader,
  hostSize: number | undefined,
  notes: readonly Warning[],
): Parsing<DiskImage> {
  if (header.virtualSize === 0) throw new FormatError("FORMAT_INVALID", "the VMDK's capacity is 0");
  if (hostSize !== undefined && header.overhead > hostSize) {
    const message = `the VMDK is truncated at ${hex(hostSize)}, inside its metadata of ${header.overhead} bytes`;
    throw new FormatError("FORMAT_INVALID", message, { remedy: REMEDY.truncated });
  }
  let directoryOffset = header.directoryOffset;
  if (directoryOffset === undefined && hostSize !== undefined) directoryOffset = yield* readFooter(header, hostSize);
  const tables = directoryOffset === undefined ? undefined : new GrainTables(header, directoryOffset, hostSize);
  return new SparseImage(header, tables, hostSize, notes);
}

function readStart(): Asking<Uint8Array> {
  return ask({ offset: 0, length: SPARSE_HEADER_LENGTH, shortAtEnd: true });
}

function readDescriptorFile(): Asking<Uint8Array> {
  return ask({ offset: 0, length: MAX_DESCRIPTOR_LENGTH, shortAtEnd: true });
}

function* readEmbeddedDescriptor({ descriptorOffset, descriptorLength }: SparseHeader): Asking<Descriptor> {
  if (descriptorOffset === 0 || descriptorLength === 0) refuseLoneExtent();
  if (descriptorOffset > MAX_DESCRIPTOR_OFFSET || descriptorLength > MAX_DESCRIPTOR_LENGTH) {
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the VMDK's descriptor, ${descriptorLength} bytes at ${hex(descriptorOffset)}, exceeds the limit of ` +
        `${MAX_DESCRIPTOR_LENGTH} bytes or starts beyond offset ${MAX_DESCRIPTOR_OFFSET}`,
    );
  }
  return parseDescriptor(yield* ask({ offset: descriptorOffset, length: descriptorLength }));
}

/** Accepts an extent only if its descriptor says that it is the whole disk. @returns notes */
function checkWholeDisk({ virtualSize }: SparseHeader, descriptor: Descriptor): Warning[] {
  checkEmbeddedDescriptor(descriptor);
  const described = descriptor.extents.map(({ sizeInSectors }) => sizeInSectors * SECTOR);
  return described
    .filter((size) => size !== virtualSize)
    .map((size) => ({
      code: "VMDK_SIZE_DIFFERS",
      message: `the VMDK's descriptor says ${size} bytes; the header's ${virtualSize} was used`,
    }));
}

function refuseOtherExtents(start: Uint8Array): void {
  const isCowd = hasMagic(start, COWD_MAGIC);
  if (!isCowd && !hasMagic(start, SE_SPARSE_MAGIC)) return;
  const type = isCowd ? "COWD, vmfsSparse" : "seSparse";
  throw new FormatError("FORMAT_UNSUPPORTED", `this VMDK is only the extent of an ESXi snapshot (${type})`, {
    remedy: followOr("clone the disk: vmkfstools -i <disk> <new disk>.", " on its descriptor, such as vm-000001.vmdk"),
  });
}
