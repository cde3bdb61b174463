/**
 * The footer of a VHD: 512 bytes at the end of every image, and a copy of it at the start of a dynamic one.
 *
 * Virtual Hard Disk Image Format Specification 1.0, "Hard Disk Footer Format". All fields are big-endian.
 */
import { alignDown, ascii, hasMagic, SECTOR, u64be, viewOf } from "../helpers/bytes.ts";
import type { Identity } from "../disk-format.ts";

export const FOOTER_LENGTH = 512;
export const FOOTER_COOKIE = "conectix";

export const TYPE_FIXED = 2;
export const TYPE_DYNAMIC = 3;
export const TYPE_DIFFERENCING = 4;

const DATA_OFFSET_AT = 16;
const CREATOR_APPLICATION_AT = 28;
const CREATOR_VERSION_AT = 32;
const CURRENT_SIZE_AT = 48;
const GEOMETRY_AT = 56; // cylinders (2 bytes), heads, sectors per track
const DISK_TYPE_AT = 60;
export const CHECKSUM_AT = 64;
export const UNIQUE_ID_AT = 68;

export const MAX_GEOMETRY = 65_535 * 16 * 255 * SECTOR; // larger disks cannot be expressed as a CHS geometry

/** Creators whose guests see the size of the geometry: Virtual PC, Virtual Server, old qemu-img. */
const SIZED_BY_GEOMETRY = ["vpc ", "vs  ", "qemu"];
/** Creators whose guests see the current size: Hyper-V, Disk2vhd, qemu-img with force_size, XenServer, Azure. */
const SIZED_BY_FIELD = ["win ", "d2v ", "qem2", "tap\0", "wa\0\0"];

export interface VhdFooter {
  readonly type: number;
  /** Four characters, padded with spaces or zeros. */
  readonly creatorApplication: string;
  readonly creatorVersion: number;
  /** The "current size" field in bytes, rounded down to whole sectors as in QEMU. */
  readonly currentSize: number;
  /** The size in bytes according to the "disk geometry" field. */
  readonly geometrySize: number;
}

/** @param footer 512 bytes for which `isIntactFooter` holds */
export function decodeFooter(footer: Uint8Array): VhdFooter {
  const view = viewOf(footer);
  const heads = view.getUint8(GEOMETRY_AT + 2);
  const sectorsPerTrack = view.getUint8(GEOMETRY_AT + 3);
  return {
    type: view.getUint32(DISK_TYPE_AT),
    creatorApplication: ascii(footer, CREATOR_APPLICATION_AT, CREATOR_APPLICATION_AT + 4),
    creatorVersion: view.getUint32(CREATOR_VERSION_AT),
    currentSize: alignDown(u64be(view, CURRENT_SIZE_AT, "VHD current size"), SECTOR),
    geometrySize: view.getUint16(GEOMETRY_AT) * heads * sectorsPerTrack * SECTOR,
  };
}

/**
 * Host offset of the dynamic header, the "data offset" field; only dynamic and differencing disks have one.
 * @throws FormatError FORMAT_OUT_OF_BOUNDS above 2^53 - 1
 */
export function dynamicHeaderOffset(footer: Uint8Array): number {
  return u64be(viewOf(footer), DATA_OFFSET_AT, "VHD data offset");
}

/**
 * The virtual size of a dynamic disk. The footer has two sizes, and the creator determines which one the guest saw.
 *
 * Like QEMU 7.2, this uses the geometry for Virtual PC, Virtual Server and qemu-img without force_size, and the current
 * size for Hyper-V, other known creators and disks too large for a geometry. Unlike QEMU, it ignores a geometry larger
 * than the block table instead of failing. It also never shrinks images from other creators (VirtualBox) to a smaller
 * geometry, because their guests saw the whole current size.
 * @param covered bytes that the block table has entries for
 */
export function diskSize(footer: VhdFooter, covered: number): number {
  const { creatorApplication, currentSize, geometrySize } = footer;
  if (geometrySize === 0 || geometrySize === MAX_GEOMETRY || geometrySize > covered) return currentSize;
  if (SIZED_BY_GEOMETRY.includes(creatorApplication)) return geometrySize;
  return SIZED_BY_FIELD.includes(creatorApplication) ? currentSize : Math.max(currentSize, geometrySize);
}

/** True if `footer` is 512 bytes long and has the cookie and a valid checksum. */
export function isIntactFooter(footer: Uint8Array): boolean {
  if (footer.length !== FOOTER_LENGTH || !hasMagic(footer, FOOTER_COOKIE)) return false;
  return viewOf(footer).getUint32(CHECKSUM_AT) === vhdChecksum(footer, CHECKSUM_AT);
}

export interface EndFooter {
  /** A valid footer of 512 bytes. */
  readonly footer: Uint8Array;
  /** How many bytes it takes in the file. */
  readonly length: number;
}

/**
 * Versions before Virtual PC 2004 leave out the footer's last byte, which is reserved and zero. Only a fixed disk
 * needs this, since a dynamic one starts with a whole copy.
 * @param tail the last 512 bytes of the file
 */
export function footerAtEnd(tail: Uint8Array): EndFooter | undefined {
  if (tail.length !== FOOTER_LENGTH) return undefined;
  for (const length of [FOOTER_LENGTH, FOOTER_LENGTH - 1]) {
    const footer = new Uint8Array(FOOTER_LENGTH);
    footer.set(tail.subarray(-length));
    if (isIntactFooter(footer) && (length === FOOTER_LENGTH || diskType(footer) === TYPE_FIXED))
      return { footer, length };
  }
  return undefined;
}

/** A VHD keeps its UUID when it is written. */
export function identityAt(bytes: Uint8Array, at: number): Identity {
  const digits = Buffer.from(bytes.subarray(at, at + 16)).toString("hex");
  return { ids: [`UUID ${digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")}`] };
}

/** The disk type field of a valid footer. */
export function diskType(footer: Uint8Array): number {
  return viewOf(footer).getUint32(DISK_TYPE_AT);
}

/**
 * The ones' complement of the sum of all bytes of `structure`, its own checksum field at `checksumAt` left out.
 * Footer and dynamic header use the same sum.
 */
export function vhdChecksum(structure: Uint8Array, checksumAt: number): number {
  let sum = 0;
  for (let i = 0; i < structure.length; i++) {
    if (i < checksumAt || i >= checksumAt + 4) sum += structure[i] ?? 0;
  }
  return ~sum >>> 0;
}
