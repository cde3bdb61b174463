/**
 * The headers of a zip archive.
 * @see PKWARE APPNOTE 4.3, 4.5.3
 */
import { u64le, viewOf } from "../../helpers/bytes.ts";
import type { ArchiveReader } from "../archive-reader.ts";
import { memberName } from "../compressed-archive.ts";

export const LOCAL_HEADER = "PK\x03\x04";
export const CENTRAL_HEADER = "PK\x01\x02";
export const END_OF_DIRECTORY = "PK\x05\x06";
export const ZIP64_END = "PK\x06\x06";
/** Also the first bytes of a split archive. */
export const DESCRIPTOR = "PK\x07\x08";
/** The first bytes of a split archive that needed only one file. */
export const SINGLE_SEGMENT = "PK00";

export const LOCAL_HEADER_LENGTH = 30;
export const END_OF_DIRECTORY_LENGTH = 22;
export const ZIP64_LOCATOR_LENGTH = 20;
const CENTRAL_HEADER_LENGTH = 46;

const FLAG_ENCRYPTED = 1;
const FLAG_DESCRIPTOR = 8;
const ZIP64_EXTRA = 1;
const IN_ZIP64 = 0xffff_ffff;

export interface ZipMember {
  readonly name: string;
  /** The offset of its local header. */
  readonly offset: number;
  readonly method: number;
  readonly isEncrypted: boolean;
  /** If the member has a data descriptor, these are undefined until it is read. */
  crc: number | undefined;
  size: number | undefined;
  storedSize: number | undefined;
  /** `size` is modulo 4 GiB: macOS writes no zip64. */
  sizeWraps?: boolean;
}

export async function readLocalHeader(reader: ArchiveReader): Promise<ZipMember> {
  const offset = reader.position;
  const fields = (await reader.take(LOCAL_HEADER_LENGTH)).subarray(6);
  const { member } = await readSharedFields(reader, fields);
  const deferred = { crc: undefined, size: undefined, storedSize: undefined };
  return { ...member, offset, ...((fields.readUInt16LE(0) & FLAG_DESCRIPTOR) === 0 ? {} : deferred) };
}

export async function readCentralHeader(reader: ArchiveReader): Promise<ZipMember> {
  const header = await reader.take(CENTRAL_HEADER_LENGTH);
  const { member, widen } = await readSharedFields(reader, header.subarray(8));
  await reader.take(header.readUInt16LE(32)); // the comment
  return { ...member, offset: widen(header.readUInt32LE(42)), sizeWraps: header.readUInt32LE(24) !== IN_ZIP64 };
}

/** @param fields both headers have the same layout from the flags on */
async function readSharedFields(
  reader: ArchiveReader,
  fields: Buffer,
): Promise<{ member: Omit<ZipMember, "offset">; widen: (value: number) => number }> {
  const name = memberName((await reader.take(fields.readUInt16LE(20))).toString());
  const widen = zip64Values(await reader.take(fields.readUInt16LE(22)));
  const member = {
    name,
    isEncrypted: (fields.readUInt16LE(0) & FLAG_ENCRYPTED) !== 0,
    method: fields.readUInt16LE(2),
    crc: fields.readUInt32LE(8),
    size: widen(fields.readUInt32LE(16)),
    storedSize: widen(fields.readUInt32LE(12)),
  };
  return { member, widen };
}

/** Returns a function that replaces saturated 32-bit values. Call it in the order size, stored size, offset. */
function zip64Values(extra: Buffer): (value: number) => number {
  let at = 0;
  while (at + 4 <= extra.length && extra.readUInt16LE(at) !== ZIP64_EXTRA) at += 4 + extra.readUInt16LE(at + 2);
  at += 4;
  return (value) => {
    if (value !== IN_ZIP64 || at + 8 > extra.length) return value;
    at += 8;
    return u64le(viewOf(extra), at - 8, "a zip64 field");
  };
}
