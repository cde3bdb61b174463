/**
 * Raw: the file is the disk. ISO images are raw too. identify/ rejects files that only look raw.
 *
 * The virtual size is the file's length rounded up to 512 bytes. In a stream, the last 512 bytes are held back and
 * dropped if they are the footer of a fixed VHD. So are the zeros that may lie between its disk and its footer.
 */
import { alignDown, alignUp, isZero, MIB, SECTOR } from "./helpers/bytes.ts";
import { MAX_TAIL_GAP, type DiskFormat, type DiskImage, type Extent, type Need, type Parsing } from "./disk-format.ts";
import { FormatError } from "./errors.ts";
import { openFixed } from "./vpc/fixed.ts";
import { decodeFooter, diskType, FOOTER_LENGTH, footerAtEnd, TYPE_FIXED } from "./vpc/footer.ts";

// A stream is announced in steps of the streaming driver's slot size, so that no slot waits for two announcements.
const STEP = MIB;
const LOOK_AHEAD = SECTOR + FOOTER_LENGTH;

/** What to do with a fixed VHD's footer at the end of a stream. */
type FooterRule = "detect" | "ignore" | "require";

function rawFormat(rule: FooterRule): DiskFormat {
  return {
    name: rule === "require" ? "vpc" : "raw",
    probe: () => true,
    // oxlint-disable-next-line require-yield -- a raw file has no header to read
    *open(hostSize) {
      return new RawImage(hostSize, rule);
    },
  };
}

export const raw: DiskFormat = rawFormat("detect");

/** Used when the user specifies raw: every byte is guest data, even a VHD footer. */
export const namedRaw: DiskFormat = rawFormat("ignore");

/** Used when the user specifies vpc for a stream that does not start as a dynamic VHD. */
export const streamedFixedVhd: DiskFormat = rawFormat("require");

class RawImage implements DiskImage {
  /** "vpc" once the end of a stream has shown that it was a fixed VHD. */
  format: "raw" | "vpc" = "raw";
  readonly virtualSize: number | undefined;
  readonly features: readonly string[] = [];
  readonly warnings = [];
  readonly #rule: FooterRule;
  readonly #hostSize: number | undefined;

  constructor(hostSize: number | undefined, rule: FooterRule) {
    this.#rule = rule;
    this.#hostSize = hostSize;
    this.virtualSize = hostSize === undefined ? undefined : alignUp(hostSize, SECTOR);
  }

  // oxlint-disable-next-line require-yield -- the layout is known without reading
  *extents(offset: number, length: number): Parsing<readonly Extent[]> {
    const end = this.#hostSize ?? offset + length;
    const extents: Extent[] = [];
    if (offset < end) extents.push(plainExtent(offset, Math.min(length, end - offset)));
    const paddingStart = Math.max(offset, end);
    if (paddingStart < offset + length) {
      extents.push({
        kind: "zero",
        offset: paddingStart,
        length: offset + length - paddingStart,
        hostOffset: paddingStart,
      });
    }
    return extents;
  }

  *scan(
    arrived: () => number = () => 0,
  ): Generator<Need | readonly Extent[], { readonly virtualSize: number }, Uint8Array | undefined> {
    let announced = 0;
    for (;;) {
      // The step belongs to the disk if data and a footer's length follow it, or more zeros than a gap has.
      let ahead = yield lookAhead(announced + STEP);
      if (ahead?.length === LOOK_AHEAD && isZero(ahead, 0, SECTOR))
        ahead = yield lookAhead(announced + STEP + MAX_TAIL_GAP);
      if (ahead?.length !== LOOK_AHEAD) break;
      // A run of zeros arrives all at once.
      const until = Math.max(announced + STEP, alignDown(arrived() - MAX_TAIL_GAP - FOOTER_LENGTH, STEP));
      yield [plainExtent(announced, until - announced)];
      announced = until;
    }
    const rest = yield { offset: announced, length: STEP + MAX_TAIL_GAP + LOOK_AHEAD, shortAtEnd: true, peek: true };
    const size = announced + (rest?.length ?? 0);
    let end = size;
    if (size >= FOOTER_LENGTH && this.#rule !== "ignore") {
      const tail = yield { offset: size - FOOTER_LENGTH, length: FOOTER_LENGTH, peek: true };
      const found = tail && footerAtEnd(tail);
      if (found !== undefined && diskType(found.footer) === TYPE_FIXED) {
        const footer = decodeFooter(found.footer);
        yield* openFixed(footer, size - found.length);
        end = footer.currentSize;
        this.format = "vpc";
      }
    }
    if (this.#rule === "require" && end === size) {
      throw new FormatError("FORMAT_UNRECOGNISED", "the image is not vpc: it has no VHD footer");
    }
    if (end > announced) yield [plainExtent(announced, end - announced)];
    const virtualSize = alignUp(end, SECTOR);
    if (virtualSize > end) yield [{ kind: "zero", offset: end, length: virtualSize - end, hostOffset: end }];
    return { virtualSize };
  }
}

function lookAhead(offset: number): Need {
  return { offset, length: LOOK_AHEAD, shortAtEnd: true, peek: true };
}

function plainExtent(offset: number, length: number): Extent {
  return { kind: "data", offset, length, stored: { encoding: "plain", offset, length } };
}
