/**
 * A fixed VHD: the raw disk followed by a footer.
 */
import { hex, isZero, SECTOR } from "../helpers/bytes.ts";
import { MAX_TAIL_GAP, type DiskImage, type Extent, type Need, type Parsing } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { ask, type Asking } from "../parsing/ask.ts";
import { plainExtent } from "../parsing/extent-list.ts";
import type { VhdFooter } from "./footer.ts";
import { advise, PARSER_OPTION } from "../remedy.ts";

/**
 * @param before the number of bytes before the footer
 * @throws FormatError FORMAT_INVALID unless they are the disk, and at most `maxGap` zeros
 */
export function* openFixed(footer: VhdFooter, before: number, maxGap = MAX_TAIL_GAP): Asking<DiskImage> {
  const { currentSize: size } = footer;
  const gap = before - size;
  const mayBeGap = gap > 0 && gap <= maxGap && gap % SECTOR === 0;
  if (gap === 0 || (mayBeGap && isZero(yield* ask({ offset: size, length: gap, peek: true }))))
    return new FixedImage(footer);
  throw new FormatError(
    "FORMAT_INVALID",
    `the footer of a fixed VHD says ${size} bytes (${hex(size)}), but ${before} bytes precede it`,
    {
      remedy: advise`If the file is not truncated and its last 512 bytes belong to the disk, set ${PARSER_OPTION.format} to raw.`,
    },
  );
}

class FixedImage implements DiskImage {
  readonly format = "vpc";
  /** The footer's size field, regardless of the creator. */
  readonly virtualSize: number;
  readonly features: readonly string[];
  readonly warnings = [];

  constructor(footer: VhdFooter) {
    this.virtualSize = footer.currentSize;
    this.features = ["fixed", `creator ${printable(footer.creatorApplication)}`];
  }

  // oxlint-disable-next-line require-yield -- the layout is known without reading
  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    return [plainExtent(offset, length, offset)];
  }

  *scan(): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined> {
    if (this.virtualSize > 0) yield [plainExtent(0, this.virtualSize, 0)];
    return { virtualSize: this.virtualSize };
  }
}

/** Formats the four-byte creator field for display. */
export function printable(creatorApplication: string): string {
  return creatorApplication.replace(/[\0 ]+$/, "").replace(/[^\x21-\x7e]/g, "?") || "unknown";
}
