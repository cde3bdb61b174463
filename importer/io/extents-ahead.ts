/**
 * Lists an image's extents in virtual order. For a remote file several windows of tables are parsed concurrently, since
 * each table costs a round trip.
 */
import { aliasCheck } from "../../formats/parsing/alias-check.ts";
import type { DiskImage, Extent } from "../../formats/disk-format.ts";
import { driveParser } from "./drive-parser.ts";
import type { Span } from "./pieces.ts";
import type { RandomAccess } from "./random-access.ts";

/** A window is a range of the virtual disk. For a remote file, this many windows are parsed concurrently. */
const WINDOWS = 8;

/** The window length until the density of extents is known: the range of one default qcow2 L2 table. */
const FIRST_LENGTH = 512 * 1024 * 1024;

/** The target number of extents per window. An extent takes 150 bytes of memory, so all windows together take 5 MB. */
const EXTENTS_PER_WINDOW = 4096;

const MIN_LENGTH = 16 * 1024 * 1024;

interface Window {
  readonly end: number;
  /** The window's first batch of extents. If it ends before `end`, the rest is parsed later. */
  readonly extents: Promise<readonly Extent[]>;
}

/**
 * @param image       must have a known virtual size
 * @param firstLength the length of the first windows of a remote file; a power of two
 * @returns the extents as the parser returns them, table by table; contiguous, ascending, up to the virtual size
 */
export async function* extentsAhead(
  image: DiskImage,
  file: Pick<RandomAccess, "spec" | "readAt">,
  firstLength = FIRST_LENGTH,
  purpose: "read" | "map" = "read",
): AsyncGenerator<readonly Extent[]> {
  const size = image.virtualSize ?? 0;
  const isRemote = file.spec.remote !== undefined;
  const parse = (offset: number, end: number): Promise<readonly Extent[]> =>
    purpose === "read"
      ? extentsToRead(image, file, offset, end - offset)
      : driveParser(image.extents(offset, end - offset), file);
  const checkAliases = aliasCheck(image);
  const windows: Window[] = [];
  let length = isRemote ? firstLength : size;
  let launched = 0;
  const launch = (most: number): void => {
    while (windows.length < most && launched < size) {
      const end = Math.min(size, launched + length);
      const extents = parse(launched, end);
      extents.catch(() => undefined); // thrown when its turn comes
      windows.push({ end, extents });
      launched = end;
    }
  };
  for (let offset = 0; offset < size;) {
    launch(isRemote ? WINDOWS : 1);
    const window = windows.shift();
    if (window === undefined) throw new Error(`no extents at ${offset}`);
    let count = 0;
    for (let answer = await window.extents; ; answer = await parse(offset, window.end)) {
      for (const extent of answer) checkAliases(extent);
      yield answer;
      count += answer.length;
      offset = endOf(answer, offset);
      if (offset >= window.end) break;
    }
    if (isRemote) length = nextLength(length, count, Math.min(firstLength, MIN_LENGTH));
  }
}

/**
 * Like `image.extents`, for a caller that goes on to read the data. For a remote file it returns whole blocks if the
 * format allows that, which saves one request per block for the block's metadata.
 */
export function extentsToRead(
  image: DiskImage,
  file: Pick<RandomAccess, "spec" | "readAt">,
  offset: number,
  length: number,
): Promise<readonly Extent[]> {
  const blocks = file.spec.remote === undefined ? undefined : image.wholeBlocks?.(offset, length);
  return driveParser(blocks ?? image.extents(offset, length), file);
}

/** The extents of one range, in the batches that the parser returns. */
export async function* extentsOf(
  image: DiskImage,
  range: Span,
  file: Pick<RandomAccess, "readAt">,
): AsyncGenerator<readonly Extent[]> {
  for (let { offset } = range, end = offset + range.length; offset < end;) {
    const answer = await driveParser(image.extents(offset, end - offset), file);
    yield answer;
    offset = endOf(answer, offset);
  }
}

/**
 * Halves or doubles the window length, so that a window holds about EXTENTS_PER_WINDOW extents. Lengths stay powers of
 * two, so that windows line up with the ranges that the image's tables cover.
 */
function nextLength(length: number, count: number, least: number): number {
  if (count > EXTENTS_PER_WINDOW) return Math.max(least, length / 2);
  return count < EXTENTS_PER_WINDOW / 2 ? length * 2 : length;
}

function endOf(extents: readonly Extent[], offset: number): number {
  const last = extents.at(-1);
  if (last === undefined || last.offset + last.length <= offset) throw new Error(`no extents at ${offset}`);
  return last.offset + last.length;
}
