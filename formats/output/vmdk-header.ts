/**
 * What both kinds of VMDK have: the header of a sparse extent, its embedded descriptor, and their options.
 *
 * VMware "Virtual Disk Format 5.0", "Hosted Sparse Extent Header" and "The Descriptor File". Offsets in the file are in sectors.
 */
import { FormatError } from "../errors.ts";
import { KIB, SECTOR } from "../helpers/bytes.ts";
import { SPARSE_MAGIC } from "../vmdk/sparse-header.ts";
import { oneOf, wholeNumber } from "./options.ts";
import type { FormatOptions, OutputFormat } from "./output-format.ts";

export const GRAIN_SIZE = 64 * KIB;
export const ENTRY_SIZE = 4;
export const TABLE_ENTRIES = 512;
export const TABLE_COVERAGE = TABLE_ENTRIES * GRAIN_SIZE;
export const MAX_SECTOR = 0xffff_ffff;
/** VirtualBox adds lines to the descriptor, and fails if they do not fit. */
export const DESCRIPTOR_SECTORS = 20;

/** The CID of every new disk. */
const NEW_CID = 0xffff_fffe;

export const VMDK = {
  name: "vmdk",
  suffix: "vmdk",
  // The last grain is padded instead of the disk, whose backup GPT must stay at its end.
  sizeUnit: SECTOR,
  sectorSizes: [SECTOR],
  options: {
    adapter_type: oneOf("ide", "lsilogic", "buslogic", "legacyESX"),
    compat6: oneOf("off", "on"),
    hwversion: wholeNumber(""),
    // VMware's value for tools that the guest's packages manage.
    toolsversion: wholeNumber("2147483647"),
  },
  conflictIn: ({ compat6, hwversion }) =>
    compat6 === "on" && hwversion !== "" ? "compat6 and hwversion are mutually exclusive" : undefined,
} as const satisfies Partial<OutputFormat>;

interface HeaderFields {
  readonly version: number;
  readonly flags: number;
  readonly size: number;
  /** Sectors. */
  readonly directory: number;
  readonly dataStart: number;
}

export function sparseHeader({ version, flags, size, directory, dataStart }: HeaderFields): Buffer {
  const header = Buffer.alloc(SECTOR);
  header.write(SPARSE_MAGIC, "latin1");
  header.writeUInt32LE(version, 4);
  header.writeUInt32LE(flags, 8);
  header.writeBigUInt64LE(BigInt(size / SECTOR), 12);
  header.writeBigUInt64LE(BigInt(GRAIN_SIZE / SECTOR), 20);
  header.writeBigUInt64LE(1n, 28);
  header.writeBigUInt64LE(BigInt(DESCRIPTOR_SECTORS), 36);
  header.writeUInt32LE(TABLE_ENTRIES, 44);
  header.writeBigInt64LE(BigInt(directory), 56);
  header.writeBigUInt64LE(BigInt(dataStart), 64);
  header.write("\n \r\n", 73, "latin1");
  return header;
}

interface DescriptorFields {
  readonly createType: string;
  readonly size: number;
  readonly fileName: string;
  readonly cid?: number;
}

/**
 * govmomi reads only the first 512 bytes of a stream's descriptor. libvmdk needs this very first line, and opens the extent by
 * its name.
 */
export function descriptorOf(
  { createType, size, fileName, cid = NEW_CID }: DescriptorFields,
  options: FormatOptions,
): Buffer {
  const { adapter_type: adapter, compat6, hwversion, toolsversion } = options;
  const [heads, mostCylinders] = adapter === "ide" ? [16, 16_383] : [255, 65_535];
  const cylinders = Math.min(mostCylinders, Math.ceil(size / (heads * 63 * SECTOR)));
  const name = isQuotable(fileName) ? fileName : "disk.vmdk";
  return Buffer.from(`# Disk DescriptorFile
version=1
${/\P{ASCII}/u.test(name) ? 'encoding="UTF-8"\n' : ""}CID=${cid.toString(16).padStart(8, "0")}
parentCID=ffffffff
createType="${createType}"

# Extent description
RW ${size / SECTOR} SPARSE "${name}"

# The Disk Data Base
#DDB

ddb.virtualHWVersion = "${hwversion || (compat6 === "on" ? 6 : 4)}"
ddb.geometry.cylinders = "${cylinders}"
ddb.geometry.heads = "${heads}"
ddb.geometry.sectors = "63"
ddb.adapterType = "${adapter}"
ddb.toolsVersion = "${toolsversion}"
`);
}

/** A descriptor has no escapes that all readers know, and QEMU takes the key of a parent from anywhere in its text. */
function isQuotable(name: string): boolean {
  return /^[^"|=\\\p{Cc}\p{Cs}]+$/u.test(name) && !name.includes("parentFileNameHint");
}

export function fileTooLong(): FormatError {
  return new FormatError("FORMAT_OUT_OF_BOUNDS", "the disk's data exceeds the 2 TiB that a VMDK file can hold");
}
