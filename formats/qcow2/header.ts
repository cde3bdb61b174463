/**
 * The qcow2 header: the first 72 bytes (version 2) or at least 104 (version 3) of the file, all big-endian.
 *
 * Unsupported features are rejected here, before any table is read: backing files, external data files, encryption and
 * unknown incompatible features. Field names follow QEMU's docs/interop/qcow2.txt.
 */
import { hasMagic, hex, KIB, MIB, u64be, viewOf } from "../helpers/bytes.ts";
import type { Parsing } from "../disk-format.ts";
import { FormatError, REMEDY } from "../errors.ts";
import { parseHeaderExtensions, type HeaderExtensions } from "./header-extensions.ts";
import { refuseBackingFile, refuseEncryption, refuseIncompatible, refuseVersion } from "./refusals.ts";

export interface Header {
  readonly version: 2 | 3;
  readonly clusterBits: number;
  /** The size field in bytes; not necessarily a multiple of 512. */
  readonly size: number;
  /** Entries of the L1 table. It may be longer than the disk needs. */
  readonly l1Size: number;
  /** Host offset, a multiple of the cluster size. */
  readonly l1TableOffset: number;
  /** Host offset; not validated, because reading the disk does not depend on it. */
  readonly refcountTableOffset: number;
  readonly refcountTableClusters: number;
  /** Not validated. */
  readonly refcountBits: number;
  readonly snapshotCount: number;
  readonly compression: "zlib" | "zstd";
  readonly extendedL2: boolean;
  readonly dirty: boolean;
  readonly corrupt: boolean;
  readonly lazyRefcounts: boolean;
  readonly backingFile?: string;
  readonly extensions: HeaderExtensions;
  /** How many bytes were requested from the start of the file. */
  readonly lengthRead: number;
}

export const QCOW2_MAGIC = "QFI\xfb";
const V1_CRYPT_METHOD = 36;

const V2_LENGTH = 72;
export const V3_LENGTH = 104;

// QEMU's limits.
const MIN_CLUSTER_BITS = 9; // 512 bytes
const MAX_CLUSTER_BITS = 21; // 2 MiB
const MIN_EXTENDED_CLUSTER_BITS = 14; // 16 KiB: 32 subclusters of 512 bytes
export const MAX_L1_LENGTH = 32 * MIB; // enough for a 2 PiB disk of 64 KiB clusters
const MAX_REFCOUNT_TABLE_LENGTH = 8 * MIB;
const MAX_BACKING_NAME = 1023;
// Our own limit: a cluster may be 2 MiB, but QEMU writes only about 500 bytes of header and extensions.
const MAX_HEAD_LENGTH = 64 * KIB;

// incompatible_features; bit 2, the external data file, is unsupported.
const DIRTY = 1;
const CORRUPT = 2;
const COMPRESSION_TYPE = 8;
const EXTENDED_L2 = 16;
const READABLE = DIRTY | CORRUPT | COMPRESSION_TYPE | EXTENDED_L2;
// compatible_features, bit 0.
const LAZY_REFCOUNTS = 1;

/**
 * Reads and checks the header and its extensions.
 * @throws FormatError FORMAT_UNRECOGNISED (magic), FORMAT_INVALID, FORMAT_OUT_OF_BOUNDS (a limit), FORMAT_UNSUPPORTED (named)
 */
export function* readHeader(allowsBacking = false): Parsing<Header> {
  const first = new Uint8Array(yield { offset: 0, length: V2_LENGTH, shortAtEnd: true });
  if (!hasMagic(first, QCOW2_MAGIC)) {
    throw new FormatError("FORMAT_UNRECOGNISED", "the file is not a qcow2 image");
  }
  requireLength(first, V2_LENGTH);
  const version = viewOf(first).getUint32(4);
  if (version === 1 && viewOf(first).getUint32(V1_CRYPT_METHOD) === 1) throw refuseEncryption(1, "qcow");
  if (version !== 2 && version !== 3) throw refuseVersion(version);
  const clusterBits = viewOf(first).getUint32(20);
  checkLimit("cluster_bits", clusterBits, MIN_CLUSTER_BITS, MAX_CLUSTER_BITS);

  const lengthRead = Math.min(2 ** clusterBits, MAX_HEAD_LENGTH);
  const rest = yield { offset: V2_LENGTH, length: lengthRead - V2_LENGTH, shortAtEnd: true };
  const head = new Uint8Array(V2_LENGTH + rest.length);
  head.set(first);
  head.set(rest, V2_LENGTH);
  return parseHeader(head, version, clusterBits, lengthRead, allowsBacking);
}

function parseHeader(
  head: Uint8Array,
  version: 2 | 3,
  clusterBits: number,
  lengthRead: number,
  allowsBacking: boolean,
): Header {
  requireLength(head, version === 2 ? V2_LENGTH : V3_LENGTH);
  const view = viewOf(head);
  const clusterSize = 2 ** clusterBits;
  const l1Size = view.getUint32(36);
  checkLimit("l1_size", l1Size, 0, MAX_L1_LENGTH / 8);
  const refcountTableClusters = view.getUint32(56);
  // Reading does not need this table, but an image that exceeds QEMU's limit is likely malicious.
  checkLimit("refcount_table_clusters", refcountTableClusters, 0, MAX_REFCOUNT_TABLE_LENGTH / clusterSize);
  const headerLength = readHeaderLength(view, version, clusterSize);
  requireLength(head, Math.min(headerLength, lengthRead));

  const backing = { offset: u64be(view, 8, "backing_file_offset"), length: view.getUint32(16) };
  const hasBacking = backing.offset !== 0 && backing.length !== 0;
  const backingName = head.subarray(backing.offset, backing.offset + backing.length);
  if (hasBacking && !allowsBacking) throw refuseBackingFile(backingName);
  if (hasBacking) checkLimit("backing_file_size", backing.length, 1, Math.min(MAX_BACKING_NAME, backingName.length));
  const cryptMethod = view.getUint32(32);
  if (cryptMethod !== 0) throw refuseEncryption(cryptMethod);
  // The name may follow the header directly, without an end-of-extensions mark.
  const extensions = parseHeaderExtensions(
    hasBacking ? head.subarray(0, backing.offset) : head,
    headerLength,
    clusterSize,
  );
  const incompatible = version === 2 ? 0 : view.getUint32(76);
  const incompatibleHigh = version === 2 ? 0 : view.getUint32(72);
  if ((incompatible & ~READABLE) !== 0 || incompatibleHigh !== 0) {
    throw refuseIncompatible(incompatible & ~READABLE, incompatibleHigh, extensions.incompatibleNames);
  }
  const extendedL2 = (incompatible & EXTENDED_L2) !== 0;
  if (extendedL2 && clusterBits < MIN_EXTENDED_CLUSTER_BITS) {
    throw new FormatError(
      "FORMAT_INVALID",
      `extended L2 entries need a cluster size of at least 16 KiB, not ${clusterSize} bytes`,
    );
  }
  return {
    version,
    clusterBits,
    size: u64be(view, 24, "size"),
    l1Size,
    l1TableOffset: readL1TableOffset(view, l1Size, clusterSize),
    refcountTableOffset: (view.getUint32(48) & 0x001f_ffff) * 2 ** 32 + view.getUint32(52),
    refcountTableClusters,
    refcountBits: version === 2 ? 16 : 2 ** view.getUint32(96),
    snapshotCount: view.getUint32(60),
    compression: readCompression(head, headerLength, (incompatible & COMPRESSION_TYPE) !== 0),
    extendedL2,
    dirty: (incompatible & DIRTY) !== 0,
    corrupt: (incompatible & CORRUPT) !== 0,
    lazyRefcounts: version === 3 && (view.getUint32(84) & LAZY_REFCOUNTS) !== 0,
    ...(hasBacking ? { backingFile: new TextDecoder().decode(backingName) } : {}),
    extensions,
    lengthRead,
  };
}

function requireLength(bytes: Uint8Array, length: number): void {
  if (bytes.length < length) {
    throw new FormatError(
      "FORMAT_INVALID",
      `the file is truncated at offset ${bytes.length}, inside the qcow2 header`,
      { remedy: REMEDY.truncated },
    );
  }
}

function checkLimit(field: string, value: number, least: number, most: number): void {
  if (value < least || value > most) {
    throw new FormatError("FORMAT_OUT_OF_BOUNDS", `${field} is ${value}, outside the limits of ${least} to ${most}`, {
      context: { field },
    });
  }
}

function readHeaderLength(view: DataView, version: 2 | 3, clusterSize: number): number {
  if (version === 2) return V2_LENGTH;
  const length = view.getUint32(100);
  if (length < V3_LENGTH || length > clusterSize) {
    throw new FormatError(
      "FORMAT_INVALID",
      `header_length is ${length}, not between ${V3_LENGTH} and the cluster size`,
    );
  }
  return length;
}

function readL1TableOffset(view: DataView, l1Size: number, clusterSize: number): number {
  const offset = u64be(view, 40, "l1_table_offset");
  if (l1Size !== 0 && (offset === 0 || offset % clusterSize !== 0)) {
    throw new FormatError(
      "FORMAT_INVALID",
      `l1_table_offset is ${hex(offset)}, not a nonzero multiple of the cluster size`,
    );
  }
  return offset;
}

/** Reads byte 104 if the header is long enough. As in QEMU, it must agree with the incompatible feature bit. */
function readCompression(bytes: Uint8Array, headerLength: number, flagged: boolean): "zlib" | "zstd" {
  const type = headerLength > V3_LENGTH ? (bytes[V3_LENGTH] ?? 0) : 0;
  if (type > 1) {
    throw new FormatError("FORMAT_UNSUPPORTED", `compression type ${type} is not supported`, {
      remedy: "Only zlib and zstd are defined. Convert the image to raw with the program that wrote it.",
    });
  }
  if ((type !== 0) !== flagged) {
    throw new FormatError(
      "FORMAT_INVALID",
      `compression type ${type} does not match the compression type bit in incompatible_features`,
    );
  }
  return type === 0 ? "zlib" : "zstd";
}
