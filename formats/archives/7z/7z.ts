/**
 * 7z. Its header is at the end, so that is fetched first by random access; the data then passes once. The header is
 * compared with the stream's own copy, so that a checksum of the stream covers everything that was used.
 * @see 7zFormat.txt of the LZMA SDK
 */
import { crc32 } from "node:zlib";
import { bytesStream, readFully, type ByteStream, type SeekableFile } from "../../helpers/byte-stream.ts";
import { hasMagic, MIB, u64le, viewOf } from "../../helpers/bytes.ts";
import { corruptData, truncatedData } from "../../codecs/errors.ts";
import { FormatError } from "../../errors.ts";
import { ArchiveReader } from "../archive-reader.ts";
import {
  extractFirst,
  IndexUnusable,
  type ArchiveEntry,
  type CompressedArchive,
  type IndexContext,
} from "../compressed-archive.ts";
import { crcChecked, type MemberCheck } from "../crc-stream.ts";
import { decodeFolder, usesProgramFilter } from "./coders.ts";
import { invalidHeader } from "./header-reader.ts";
import { encodedHeaderFolder, parseHeader, START_HEADER_LENGTH, type Folder, type SevenZipHeader } from "./header.ts";
import { advise, extractWith7z, USE_FOLLOW } from "../../remedy.ts";

/** Applies to the packed and the unpacked header; enough for about 30,000 files. */
const MAX_HEADER_LENGTH = 4 * MIB;

/** An archive up to this size is held in memory and needs no random access. */
const MAX_BUFFERED = 8 * MIB;

/** See `ArchiveEntry.isDeep`. */
const MIN_DEPTH = 16 * MIB;
const DEPTH_PER_BYTE_LEFT = 4;

type ReadRange = (start: number, end: number) => Promise<Uint8Array>;

interface HeaderLocation {
  readonly start: number;
  readonly end: number;
  readonly crc: number;
}

export const sevenZip: CompressedArchive = {
  name: "7z",
  probe: (head) => hasMagic(head, "7z\xbc\xaf\x27\x1c"),
  needsIndex: (head) => headerLocation(Buffer.from(head.subarray(0, START_HEADER_LENGTH))).end > MAX_BUFFERED,
  async *entries(input, context) {
    const outer = new ArchiveReader("7z", input, context);
    const location = headerLocation(await outer.peek(START_HEADER_LENGTH));
    outer.truncated = endsBeforeHeader;
    const whole = location.end <= MAX_BUFFERED ? await outer.take(location.end) : undefined;
    const reader = whole === undefined ? outer : new ArchiveReader("7z", bytesStream(whole), context);
    const fetched: { readonly start: number; readonly bytes: Uint8Array }[] = [];
    const readRange: ReadRange = async (start, end) => {
      const bytes = whole?.subarray(start, end) ?? (await fetchRange(start, end, await context.randomAccess()));
      fetched.unshift({ start, bytes });
      return bytes;
    };
    yield* listedEntries(await readHeader(location, readRange, context), reader, context);
    for (const { start, bytes } of fetched) {
      await reader.skipTo(start);
      if (!(await reader.take(bytes.length)).equals(bytes)) throw corruptData("7z", "it changed while it was read");
    }
    await outer.expectEnd();
  },
  async *index(file, context) {
    const readRange: ReadRange = (start, end) => fetchRange(start, end, file);
    const location = headerLocation(await fetchRange(0, Math.min(START_HEADER_LENGTH, file.size), file));
    const header = await readHeader(location, readRange, context);
    if (header.names.length < 2) throw new IndexUnusable();
    yield* listedEntries(header, ArchiveReader.ofFile("7z", file, context), context);
  },
};

async function* listedEntries(
  { folders, names }: SevenZipHeader,
  reader: ArchiveReader,
  context: IndexContext,
): AsyncGenerator<ArchiveEntry> {
  const largest = folders.reduce((most, { size }) => Math.max(most, size), 0);
  let left = folders.reduce((total, { size }) => total + size, 0);
  let next = 0;
  for (const folder of folders) {
    // The filter can be forced on any file, so the largest folder may hold the disk whatever its method.
    const isProgram = usesProgramFilter(folder) && folder.size < largest;
    let depth = 0;
    for await (const entry of folderEntries(
      folder,
      names.slice(next, (next += folder.files.length)),
      reader,
      context,
    )) {
      yield { ...entry, isProgram, isDeep: depth > Math.max(MIN_DEPTH, DEPTH_PER_BYTE_LEFT * left) };
      depth += entry.member.size ?? 0;
      left -= entry.member.size ?? 0;
    }
  }
}

function headerLocation(bytes: Buffer): HeaderLocation {
  if (bytes.length < START_HEADER_LENGTH) throw truncatedData("7z");
  if (bytes[6] !== 0) throw extractFirst(`7z format version ${bytes[6]} is not supported`);
  if (crc32(bytes.subarray(12, START_HEADER_LENGTH)) !== bytes.readUInt32LE(8)) throw invalidHeader();
  const start = START_HEADER_LENGTH + u64le(viewOf(bytes), 12, "the 7z header offset");
  return { start, end: start + u64le(viewOf(bytes), 20, "the 7z header length"), crc: bytes.readUInt32LE(28) };
}

/** Volumes are plain pieces of one file, so nothing tells the first from a truncated archive. */
function endsBeforeHeader(): FormatError {
  return new FormatError("FORMAT_CORRUPT", "the 7z archive is truncated, or is the first of several volumes", {
    remedy: advise`Download it again. ${{ local: advise`With all volumes local, ${USE_FOLLOW}, or`, pod: "If it has volumes," }} extract them first: ${extractWith7z("FILE.7z.001")}.`,
  });
}

async function fetchRange(start: number, end: number, file: SeekableFile | undefined): Promise<Buffer> {
  if (file === undefined) {
    throw new FormatError(
      "FORMAT_UNSUPPORTED",
      "a 7z archive has its index at the end and cannot be read as a stream",
      {
        remedy: {
          local: `Use a local file or a server that supports range requests, or extract it first: ${extractWith7z("FILE")}.`,
          pod: `Extract it first: ${extractWith7z("FILE")}.`,
        },
      },
    );
  }
  if (end > file.size) throw endsBeforeHeader();
  const bytes = Buffer.alloc(end - start);
  await file.readAt(bytes, start);
  return bytes;
}

async function readHeader(
  { start, end, crc }: HeaderLocation,
  readRange: ReadRange,
  { decoding }: IndexContext,
): Promise<SevenZipHeader> {
  checkHeaderLength(end - start);
  const stored = await readRange(start, end);
  if (crc32(stored) !== crc) throw invalidHeader();
  const folder = encodedHeaderFolder(stored);
  if (folder === undefined) return parseHeader(stored);
  checkHeaderLength(Math.max(folder.size, folder.end - folder.start));
  if (folder.end > end) throw invalidHeader();
  const packed = bytesStream(await readRange(folder.start, folder.end));
  const content = crcChecked("7z", decodeFolder(folder, packed, decoding), { ...folder, name: "header" }, decoding);
  try {
    // Read one extra byte to reach the end of the stream, where the CRC is verified.
    const bytes = new Uint8Array(folder.size + 1);
    return parseHeader(bytes.subarray(0, await readFully(content, bytes)));
  } finally {
    await content.close();
  }
}

function checkHeaderLength(length: number): void {
  if (length <= MAX_HEADER_LENGTH) return;
  throw new FormatError(
    "FORMAT_OUT_OF_BOUNDS",
    `the 7z header size of ${length} bytes exceeds the limit of ${MAX_HEADER_LENGTH}`,
  );
}

/** A folder is decoded only as far as its files are read. */
async function* folderEntries(
  folder: Folder,
  names: readonly string[],
  archive: ArchiveReader,
  context: IndexContext,
): AsyncGenerator<ArchiveEntry> {
  let decoded: ByteStream | undefined;
  let reader: ArchiveReader | undefined;
  const open = (member: MemberCheck, start: number, end: number): ByteStream => {
    decoded ??= decodeFolder(folder, archive.slice(folder.start, folder.end), context.decoding);
    const solid = (reader ??= new ArchiveReader("7z", decoded, context));
    return crcChecked(
      "7z",
      solid.slice(start, end),
      member,
      context.decoding,
      end === folder.size ? () => solid.expectEnd() : undefined,
    );
  };
  try {
    let position = 0;
    for (const [index, file] of folder.files.entries()) {
      const member = { ...file, name: names[index] ?? "" };
      const start = position;
      position += file.size;
      yield { member, open: () => open(member, start, start + file.size) };
    }
  } finally {
    await decoded?.close();
  }
}
