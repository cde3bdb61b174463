/**
 * Decides whether numbered files are pieces of one file, or separate disks.
 *
 * The strongest evidence is the first file's own structure, followed by the start of the next file. Names and lengths
 * count last.
 */
import fs from "node:fs";
import { isZero, SECTOR } from "../../formats/helpers/bytes.ts";
import { classifyHead, type MemberClass } from "../../formats/archives/classify-member.ts";
import { GRAIN_MARKER_LENGTH, TAIL_LENGTH, type DiskFormat, type Extent } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { requiredSize } from "../../formats/identify/required-size.ts";
import { readGptHeader, readPartitionTable, SECTOR_SIZES } from "../../formats/partitions/partition-table.ts";
import { detectFormat } from "../../formats/registry.ts";
import { SourceError } from "../errors.ts";
import { driveParser } from "../io/drive-parser.ts";
import { extentsAhead } from "../io/extents-ahead.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { readHead } from "../unwrap/detect-image.ts";
import { openFile } from "./file.ts";
import type { PieceNames, PieceStyle } from "../../formats/identify/piece-names.ts";

/**
 * Whether numbered files are pieces of one split file. With `may-be-whole` the first file is read alone, and with
 * `may-be-pieces` the files are joined. Both cause a warning.
 */
export type Verdict = "whole" | "may-be-whole" | "unclear" | "may-be-pieces" | "pieces";

type Row = Readonly<Record<PieceStyle, Verdict>>;

const [WHOLE, WHOLE_WARN, REFUSE, JOIN_WARN, JOIN] = [
  "whole",
  "may-be-whole",
  "unclear",
  "may-be-pieces",
  "pieces",
] as const;

const row = (split: Verdict, padded: Verdict, dotted: Verdict, fromZero: Verdict, other: Verdict): Row => ({
  split,
  padded,
  dotted,
  fromZero,
  other,
});

/**
 * The verdict for each kind of evidence (rows, strongest first) and each style of file name (columns). If only the
 * names suggest pieces, joining them always causes a warning.
 */
const VERDICTS = {
  completeImage: row(WHOLE, WHOLE, WHOLE, WHOLE, WHOLE),
  // The first file is a complete raw disk. It may still be a piece of a larger disk that happened to be split where its
  // filesystem ends.
  completeRaw: row(WHOLE_WARN, WHOLE, WHOLE, WHOLE, WHOLE),
  // A complete raw disk is followed by a file of unknown data, which may be what lies after the last partition.
  completeRawBesideData: row(WHOLE_WARN, WHOLE_WARN, WHOLE, WHOLE, WHOLE),
  // The files' sizes add up to the disk size that the first file states. This suggests pieces but is no proof: separate
  // disks have round sizes, which may give the same sum by chance.
  totalIsStated: row(JOIN, JOIN, JOIN, JOIN_WARN, WHOLE_WARN),
  // The first file is shorter than the disk that it describes. The next file looks like a separate disk, but may be the
  // rest of the first: a piece may happen to begin with a partition, or with an image file that the guest stores.
  shortRawBesideItsRest: row(JOIN_WARN, JOIN_WARN, JOIN_WARN, WHOLE_WARN, WHOLE_WARN),
  // The first file is shorter than the disk that it describes, and the next looks like another disk or is larger. They
  // may still be pieces, because pieces that were cut by hand can have any length.
  shortRawBesideDisk: row(JOIN_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN),
  mayBeCutBesideDisk: row(JOIN_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE, WHOLE),
  besideDisk: row(WHOLE_WARN, WHOLE, WHOLE, WHOLE, WHOLE),
  // The next file is compressed or an archive. It is probably unrelated, because the joined files would end mid-sector,
  // which is rare for a raw disk.
  rawBesideWrapped: row(WHOLE_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN),
  // The first file is shorter than the disk that it describes. It may be a truncated download rather than a piece, and
  // joining would then append an unrelated file.
  short: row(JOIN, JOIN_WARN, JOIN_WARN, REFUSE, REFUSE),
  // The first file is compressed or an archive. A wrong verdict needs no warning, because the decoder detects missing
  // or trailing data by itself.
  wrapped: row(JOIN, JOIN, JOIN, WHOLE, WHOLE),
  partialSector: row(JOIN, JOIN, JOIN, REFUSE, WHOLE_WARN),
  dataAcrossCut: row(JOIN_WARN, JOIN_WARN, REFUSE, REFUSE, WHOLE_WARN),
  spareAndShortLast: row(JOIN_WARN, JOIN_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN),
  spare: row(JOIN_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN),
  none: row(JOIN_WARN, JOIN_WARN, WHOLE_WARN, WHOLE_WARN, WHOLE_WARN),
};

type Evidence = keyof typeof VERDICTS;

interface FirstFile extends MemberClass {
  readonly size: number;
  /**
   * How the file's length compares with what its own structure states. `spare`: a raw disk with unused space at its
   * end.
   */
  readonly length: "complete" | "short" | "spare" | "unknown";
  readonly endsWithData: boolean;
  /** The size of the partition that begins where this file ends, if one does. */
  readonly roomAtCut: number | undefined;
  /**
   * True if the next numbered file begins with the same bytes as this one, as it would if it were a second download of
   * the same file.
   */
  readonly isRepeated: boolean;
}

interface NextFile extends MemberClass {
  readonly head: Uint8Array;
  readonly beginsWithData: boolean;
  /**
   * The file begins with the header of a filesystem that is larger than the file. That header may be a backup
   * superblock at which a disk happened to be split, rather than the start of a separate disk.
   */
  readonly isShortVolume: boolean;
}

export async function judgePieces(folder: string, { names, gap, style }: PieceNames): Promise<Verdict> {
  const paths = [...names, ...(gap === undefined ? [] : [gap.next])].map((name) => `${folder}/${name}`);
  const next = await reading(paths[1], examineNext);
  const first = await reading(paths[0], (file) => examineFirst(file, next));
  if (first === undefined) return "whole";
  const sizes = paths.map((file) => fs.statSync(file).size);
  if (first.minSize === sum(sizes) && (await reading(paths.at(-1), (file) => endsWithGpt(file, sum(sizes)))))
    return JOIN;
  return VERDICTS[evidenceOf(first, next, sizes, /\D\d$/.test(names[0] ?? ""))][style];
}

export async function beginsLikeDisk(path: string): Promise<boolean> {
  return (await reading(path, examineNext))?.kind !== "unknown";
}

/**
 * @param isSingleDigit the file names end with one digit (`disk1`), which suggests that a person chose them and not
 *   `split`
 */
function evidenceOf(
  first: FirstFile,
  next: NextFile | undefined,
  sizes: readonly number[],
  isSingleDigit: boolean,
): Evidence {
  const { kind, length, size } = first;
  if (length === "complete") {
    if (kind !== "raw") return "completeImage";
    return next?.kind === "unknown" && next.beginsWithData ? "completeRawBesideData" : "completeRaw";
  }
  const total = sum(sizes);
  // Allow one extra byte per file: if the size does not divide evenly, `split -n` may add the rest to the last piece.
  const isNextLarger = (sizes[1] ?? 0) > size + sizes.length;
  // A boot signature or a compressed file alone does not mark a new disk: the signature's two bytes occur by chance,
  // and a guest's filesystem is full of compressed files.
  const beginsDisk =
    next?.kind === "image" || next?.minSize !== undefined || (next?.kind === "wrapped" && kind === "wrapped");
  // A partition table at the start of the next file does not prove a separate disk, since it may be a nested or
  // extended table of the first disk. It counts as proof only if all files together are too small for the first disk.
  const isOtherDisk = next?.kind === "image" || (next?.isCertain === true && total < (first.minSize ?? 0));
  const beginsPartition = !isOtherDisk && (next?.minSize ?? 0) <= (first.roomAtCut ?? -1);
  const isTotalStated = length === "short" && first.minSize === total;
  if (isTotalStated && (!beginsDisk || beginsPartition)) return "totalIsStated";
  if (beginsDisk || isNextLarger) {
    if (length === "short" && kind === "raw") {
      if (first.isRepeated) return "besideDisk";
      const lengthsFit = isTotalStated || Math.abs((sizes[1] ?? 0) - size) <= 1;
      // Whether both files have a partition table, or both are a bare filesystem.
      const isAlike = next?.kind === kind && next.isCertain === first.isCertain;
      const mayBeRest = beginsPartition || (!isNextLarger && next?.isShortVolume === true) || (lengthsFit && !isAlike);
      return mayBeRest ? "shortRawBesideItsRest" : "shortRawBesideDisk";
    }
    if (length === "short") return "mayBeCutBesideDisk";
    return length === "unknown" && (kind === "unknown" || !beginsDisk) ? "mayBeCutBesideDisk" : "besideDisk";
  }
  if (length === "short") return "short";
  if (kind === "wrapped") return "wrapped";
  if (size % SECTOR !== 0) return "partialSector";
  if (isSingleDigit && next?.kind === "wrapped" && total % SECTOR !== 0) return "rawBesideWrapped";
  // Non-zero data at the end of the first file and at the start of the next suggests one split disk: most disks end
  // with zeros, and most disks without a known layout begin with zeros.
  if (first.endsWithData && next?.beginsWithData === true) return "dataAcrossCut";
  if (length !== "spare") return "none";
  return sizes.length > 2 && sizes[1] === size && (sizes.at(-1) ?? 0) < size ? "spareAndShortLast" : "spare";
}

/**
 * Runs `use` on the file. Returns undefined if it cannot be read; that is reported later, only if the file is needed.
 */
async function reading<T>(path: string | undefined, use: (file: RandomAccess) => Promise<T>): Promise<T | undefined> {
  using stack = new DisposableStack();
  try {
    const { file } = stack.adopt(openFile(path ?? ""), (source) => source.close());
    return file && (await use(file));
  } catch (error) {
    if (error instanceof SourceError) return undefined;
    throw error;
  }
}

async function examineNext(file: RandomAccess): Promise<NextFile> {
  const head = await readHead(file);
  const content = classifyHead(head);
  const isShortVolume = content.isCertain !== true && (requiredSize(head)?.minSize ?? 0) > file.size;
  return { ...content, head, beginsWithData: !isZero(head.subarray(0, SECTOR)), isShortVolume };
}

async function examineFirst(file: RandomAccess, next: NextFile | undefined): Promise<FirstFile> {
  const { size } = file;
  const head = await readHead(file);
  const tail = new Uint8Array(Math.min(TAIL_LENGTH, size));
  await file.readAt(tail, size - tail.length);
  const content = classifyHead(head);
  const endsWithData = !isZero(tail.subarray(-SECTOR));
  const isRepeated = next !== undefined && Buffer.compare(head, next.head) === 0;
  const facts = { ...content, size, endsWithData, roomAtCut: partitionSizeAt(head, size), isRepeated };
  const withLength = (length: FirstFile["length"]): FirstFile => ({ ...facts, length });
  // If both files begin with an image format's header, they are separate disks, even if the first is damaged.
  if (content.kind === "image" && next?.kind === "image") return withLength("complete");
  if (content.kind === "wrapped") return withLength("unknown");
  const format = detectFormat(head, tail);
  if (format.name !== "raw") return withLength((await isCompleteImage(file, format)) ? "complete" : "short");
  const required = requiredSize(head)?.minSize ?? 0;
  if (required > size) return withLength("short");
  // A GPT also states where its backup is, which gives the disk's full size.
  const described = Math.max(required, content.minSize ?? 0);
  if (described === size) return withLength("complete");
  return withLength(described === 0 ? "unknown" : "spare");
}

function partitionSizeAt(head: Uint8Array, offset: number): number | undefined {
  const { partitions = [], sectorSize = SECTOR } = readPartitionTable(head) ?? {};
  const partition = partitions.find(({ startInSectors }) => startInSectors * sectorSize === offset);
  return partition && partition.sizeInSectors * sectorSize;
}

/** True if the file ends with the backup GPT of a disk of that size. */
async function endsWithGpt(file: RandomAccess, diskSize: number): Promise<boolean> {
  const tail = new Uint8Array(Math.min(Math.max(...SECTOR_SIZES), file.size));
  await file.readAt(tail, file.size - tail.length);
  return SECTOR_SIZES.some((sector) => readGptHeader(tail.subarray(-sector))?.ownSector === diskSize / sector - 1);
}

function sum(sizes: readonly number[]): number {
  return sizes.reduce((total, one) => total + one);
}

async function isCompleteImage(file: RandomAccess, format: DiskFormat): Promise<boolean> {
  try {
    const links = format.links && (await driveParser(format.links(file.size), file));
    if (links?.kind === "extents") return true;
    const image = links?.image ?? (await driveParser(format.open(file.size), file));
    for await (const extents of extentsAhead(image, file))
      for (const extent of extents) if (await endsOutside(extent, file)) return false;
    return true;
  } catch (error) {
    if (error instanceof FormatError) return false;
    throw error;
  }
}

async function endsOutside(extent: Extent, file: RandomAccess): Promise<boolean> {
  if (extent.kind !== "data" || extent.stored.encoding === "inline") return false;
  const { encoding, offset, length } = extent.stored;
  if (encoding !== "vmdk-grain" || offset + length < file.size) return offset + length > file.size;
  // The length of a grain's extent is only an upper bound. The last field of the grain marker has the real length.
  const marker = Buffer.alloc(GRAIN_MARKER_LENGTH);
  await file.readAt(marker, offset);
  return offset + marker.length + marker.readUInt32LE(marker.length - 4) > file.size;
}
