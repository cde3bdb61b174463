/**
 * Reads the first bytes of a disk without converting the rest.
 */
import { MIB } from "../../formats/helpers/bytes.ts";
import { createBlockDecoder } from "../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { DiskImage, Extent, Need, Parsing } from "../../formats/disk-format.ts";
import { CATALOG_LENGTH, catalogOffset } from "../../formats/partitions/el-torito.ts";
import { firmwareOf, TABLE_LENGTH, type Firmware } from "../../formats/partitions/firmware.ts";
import { driveParser } from "../io/drive-parser.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { ExtentReader } from "../io/disk-reader.ts";
import type { StreamCopier } from "./stream/copy-stream.ts";

/** A stream is read no further than this offset. It leaves room for a VHDX, whose first block is at 8 MiB. */
const MAX_STREAM_OFFSET = 10 * MIB;

type Reader = Pick<RandomAccess, "readAt">;

/**
 * Detects the firmware that the disk boots with. An ISO's boot catalog is read only from a raw image.
 * @throws the same errors as `readDiskHead`
 */
export async function readImageFirmware(
  image: DiskImage,
  from: RandomAccess | StreamCopier,
  decoders: DecoderChoice,
): Promise<Firmware> {
  const head = await readDiskHead(image, from, TABLE_LENGTH, decoders);
  const offset = image.format === "raw" ? catalogOffset(head) : undefined;
  const catalog = new Uint8Array(CATALOG_LENGTH);
  if (offset !== undefined && offset + CATALOG_LENGTH <= (image.virtualSize ?? Infinity))
    await ("drive" in from ? startOf(from) : from).readAt(catalog, offset);
  return firmwareOf(head, catalog);
}

/** @throws FormatError, also if a stream stores the disk's first bytes beyond MAX_STREAM_OFFSET; SourceError */
async function readDiskHead(
  image: DiskImage,
  from: RandomAccess | StreamCopier,
  length: number,
  decoders: DecoderChoice,
): Promise<Uint8Array> {
  const head = new Uint8Array(Math.min(length, image.virtualSize ?? length));
  const [file, find] = "drive" in from ? [startOf(from), scanHead] : [from, mapHead];
  if (image.virtualSize === undefined) return head.subarray(0, await file.readAt(head, 0));
  const decoder = createBlockDecoder(decoders);
  try {
    const reader = new ExtentReader(file, decoder);
    for (const extent of await driveParser(find(image, head.length), file)) {
      const clipped = { ...extent, length: Math.min(extent.length, head.length - extent.offset) };
      for await (const { offset, length, bytes } of reader.pieces(clipped))
        head.set(bytes?.subarray(0, length) ?? [], offset);
    }
    return head;
  } finally {
    decoder.close();
  }
}

function* mapHead(image: DiskImage, length: number): Parsing<Extent[]> {
  const found: Extent[] = [];
  for (let offset = 0; offset < length; offset = endOf(found.at(-1)))
    found.push(...(yield* image.extents(offset, length - offset)));
  return found;
}

/**
 * Finds the extents of the disk's first `length` bytes in a stream. It cannot wait until extents cover that whole
 * range, because a scan does not report holes. Instead it stops once it has seen an extent that starts in the range,
 * and an extent (possibly the same) that reaches or passes the range's end.
 */
function* scanHead(image: DiskImage, length: number): Parsing<Extent[]> {
  const found: Extent[] = [];
  const scan = image.scan();
  for (let step = scan.next(); step.done !== true;) {
    const { value } = step;
    if ("offset" in value) {
      step = scan.next(yield value);
      continue;
    }
    found.push(...value.filter(({ offset }) => offset < length));
    if (found.length > 0 && value.some((extent) => endOf(extent) >= length)) break;
    step = scan.next();
  }
  return found;
}

function endOf(extent: Extent | undefined): number {
  return extent === undefined ? Infinity : extent.offset + extent.length;
}

function startOf(copier: StreamCopier): Reader {
  return {
    async readAt(into, offset) {
      if (offset + into.length > MAX_STREAM_OFFSET) return 0;
      const bytes = await copier.drive(bytesOf({ offset, length: into.length, shortAtEnd: true }));
      into.set(bytes);
      return bytes.length;
    },
  };
}

function* bytesOf(need: Need): Parsing<Uint8Array> {
  return yield need;
}
