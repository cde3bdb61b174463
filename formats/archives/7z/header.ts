/**
 * The header at the end of a 7z archive: its solid blocks ("folders"), their coders, and the files in each.
 * @see 7zFormat.txt of the LZMA SDK
 */
import { checkEntryCount, memberName } from "../compressed-archive.ts";
import { HeaderReader, invalidHeader } from "./header-reader.ts";

export const START_HEADER_LENGTH = 32;

const ID = {
  end: 0,
  header: 1,
  mainStreams: 4,
  files: 5,
  packInfo: 6,
  unpackInfo: 7,
  subStreams: 8,
  size: 9,
  crc: 10,
  folder: 11,
  unpackSize: 12,
  fileCount: 13,
  emptyStream: 14,
  name: 17,
  encodedHeader: 23,
} as const;

const CODER_ID_LENGTH = 0x0f;
const CODER_IS_COMPLEX = 0x10;
const CODER_HAS_PROPERTIES = 0x20;
/** The limit per folder; encrypted BCJ2 has eleven streams. */
const MAX_CODER_STREAMS = 16;

export interface Coder {
  /** In hex. */
  readonly id: string;
  readonly properties: Uint8Array;
}

interface Content {
  readonly size: number;
  readonly crc: number | undefined;
}

export interface Folder extends Content {
  /** In the order of encoding. */
  readonly coders: readonly Coder[];
  /** The range of the folder's packed bytes in the archive. */
  readonly start: number;
  readonly end: number;
  readonly files: readonly Content[];
}

export interface SevenZipHeader {
  readonly folders: readonly Folder[];
  /** Names of the non-empty files, in folder order. */
  readonly names: readonly string[];
}

/** The folder that holds the real header; undefined if `bytes` is that header. */
export function encodedHeaderFolder(bytes: Uint8Array): Folder | undefined {
  const reader = new HeaderReader(bytes);
  return reader.accept(ID.encodedHeader) ? readStreams(reader)[0] : undefined;
}

export function parseHeader(bytes: Uint8Array): SevenZipHeader {
  if (bytes.length === 0) return { folders: [], names: [] };
  const reader = new HeaderReader(bytes);
  reader.expect(ID.header);
  const folders = reader.accept(ID.mainStreams) ? readStreams(reader) : [];
  const names = reader.accept(ID.files) ? readNames(reader) : [];
  reader.expect(ID.end);
  if (names.length !== sum(folders.map(({ files }) => files.length))) throw invalidHeader();
  return { folders, names };
}

function readStreams(reader: HeaderReader): Folder[] {
  reader.expect(ID.packInfo);
  let position = START_HEADER_LENGTH + reader.number();
  const packCount = reader.count();
  reader.expect(ID.size);
  const packSizes = reader.numbers(packCount);
  if (reader.accept(ID.crc)) reader.crcs(packCount);
  for (const id of [ID.end, ID.unpackInfo, ID.folder]) reader.expect(id);
  const folderCount = reader.count();
  reader.expect(0); // not stored externally
  let coderCount = 0;
  const graphs = Array.from({ length: folderCount }, () => {
    const graph = readCoders(reader);
    checkEntryCount("7z", (coderCount += graph.outputs));
    return graph;
  });
  reader.expect(ID.unpackSize);
  const sizes = graphs.map(({ outputs, main }) => reader.numbers(outputs)[main]);
  const crcs = reader.accept(ID.crc) ? reader.crcs(folderCount) : [];
  reader.expect(ID.end);
  let pack = 0;
  const folders = graphs.map(({ coders, packed }, index) => {
    const start = position;
    position += sum(packSizes.slice(pack, (pack += packed)));
    const content = { size: sizes[index] ?? 0, crc: crcs[index] };
    return { ...content, coders, start, end: position, files: [content] };
  });
  if (pack !== packCount) throw invalidHeader();
  const divided = reader.accept(ID.subStreams) ? readSubStreams(reader, folders) : folders;
  reader.expect(ID.end);
  return divided;
}

/** Each coder has one output. `main` is the one that feeds no other coder; `packed` counts the inputs from the archive. */
function readCoders(reader: HeaderReader): { coders: Coder[]; outputs: number; main: number; packed: number } {
  let inputs = 0;
  const nodes = Array.from({ length: reader.count() }, () => {
    const flags = reader.byte();
    const id = Buffer.from(reader.bytes(flags & CODER_ID_LENGTH)).toString("hex");
    const [inputCount = 0, outputCount] = (flags & CODER_IS_COMPLEX) === 0 ? [1, 1] : reader.numbers(2);
    inputs += inputCount;
    if (inputCount === 0 || outputCount !== 1 || inputs > MAX_CODER_STREAMS) throw invalidHeader();
    const properties = reader.bytes((flags & CODER_HAS_PROPERTIES) === 0 ? 0 : reader.number());
    return { id, properties, firstInput: inputs - inputCount };
  });
  const sourceOfInput = new Map(nodes.slice(1).map(() => [reader.number(), reader.number()]));
  const packed = inputs - (nodes.length - 1);
  if (packed > 1) reader.numbers(packed);
  const main = nodes.findIndex((_, index) => ![...sourceOfInput.values()].includes(index));
  const coders: Coder[] = [];
  for (let index: number | undefined = main; index !== undefined;) {
    const node: (typeof nodes)[number] | undefined = nodes[index];
    if (node === undefined || coders.includes(node)) throw invalidHeader();
    coders.push(node);
    index = sourceOfInput.get(node.firstInput);
  }
  return { coders, outputs: nodes.length, main, packed };
}

function readSubStreams(reader: HeaderReader, folders: readonly Folder[]): Folder[] {
  const counts = reader.accept(ID.fileCount) ? reader.numbers(folders.length) : folders.map(() => 1);
  checkEntryCount("7z", sum(counts));
  const hasSizes = reader.accept(ID.size);
  const divided = folders.map((folder, index) => {
    const count = counts[index] ?? 0;
    if (count === 0) return { ...folder, files: [] };
    if (count === 1) return { ...folder, files: [{ size: folder.size, crc: folder.crc }] };
    const sizes = reader.numbers(count - 1);
    if (!hasSizes || sum(sizes) > folder.size) throw invalidHeader();
    return { ...folder, files: [...sizes, folder.size - sum(sizes)].map((size) => ({ size, crc: undefined })) };
  });
  const unchecked = divided.flatMap(({ files }) => files).filter(({ crc }) => crc === undefined);
  const crcs = reader.accept(ID.crc) ? reader.crcs(unchecked.length) : [];
  for (const [index, file] of unchecked.entries()) file.crc = crcs[index];
  reader.expect(ID.end);
  return divided;
}

function readNames(reader: HeaderReader): string[] {
  const count = reader.count();
  const properties = new Map<number, Uint8Array>();
  while (!reader.accept(ID.end)) properties.set(reader.byte(), reader.bytes(reader.number()));
  const emptyStreams = properties.get(ID.emptyStream);
  const isEmpty = emptyStreams === undefined ? [] : new HeaderReader(emptyStreams).bits(count);
  const names = new TextDecoder("utf-16le").decode(properties.get(ID.name)?.subarray(1)).split("\0", count);
  // A file that was read from standard input has no name.
  const all = Array.from({ length: count }, (_, index) => memberName(names[index] ?? "") || `unnamed-${index + 1}`);
  return all.filter((_, index) => isEmpty[index] !== true);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
