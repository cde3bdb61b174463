/**
 * Reads the decoded contents of a disk in virtual order, in the caller's own thread: for comparing, verifying and
 * digests, where order matters more than speed.
 */
import { aliasCheck } from "../../formats/parsing/alias-check.ts";
import { createBlockDecoder, type BlockDecoder } from "../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import type { DiskImage, Extent, Stored } from "../../formats/disk-format.ts";
import { alignUp, MIB } from "../../formats/helpers/bytes.ts";
import { dataRanges, type DataRanges } from "./data-ranges.ts";
import { extentsToRead } from "./extents-ahead.ts";
import type { RandomAccess } from "./random-access.ts";
import { RangeReader, type DiskPiece, type ReadableFile, type ReadPiece } from "./range-reader.ts";
import { beyondEnd, decodingFailed } from "./extent-errors.ts";

/** Yields the disk up to `end` as ascending, contiguous pieces. The image's virtual size must be known. */
export async function* readPieces(
  image: DiskImage,
  file: RandomAccess,
  decoders: DecoderChoice,
  end = Infinity,
): AsyncGenerator<DiskPiece> {
  using reader = new DiskReader(image, file, decoders);
  yield* reader.pieces(0, end);
}

/** Reads ranges of a disk, one at a time and in any order, but no range twice. */
export class DiskReader implements Disposable {
  readonly #image: DiskImage;
  readonly #file: RandomAccess;
  readonly #decoder: BlockDecoder;
  readonly #reader: ExtentReader;
  readonly #ranges: DataRanges;
  readonly #checkAliases: (extent: Extent) => void;

  constructor(image: DiskImage, file: RandomAccess, decoders: DecoderChoice) {
    this.#image = image;
    this.#file = file;
    this.#decoder = createBlockDecoder(decoders);
    this.#reader = new ExtentReader(file, this.#decoder);
    this.#ranges = dataRanges(file);
    this.#checkAliases = aliasCheck(image);
  }

  /** Yields ascending, contiguous pieces of [start, end), as far as the disk reaches. */
  async *pieces(start: number, end: number): AsyncGenerator<DiskPiece> {
    const stop = Math.min(end, this.#image.virtualSize ?? 0);
    for (let offset = start; offset < stop;) {
      for (const extent of await extentsToRead(this.#image, this.#file, offset, stop - offset)) {
        this.#checkAliases(extent);
        for (const part of this.#ranges.split(extent)) yield* this.#reader.pieces(part);
        offset = extent.offset + extent.length;
      }
    }
  }

  [Symbol.dispose](): void {
    this.#decoder.close();
  }
}

export class ExtentReader {
  readonly #file: ReadableFile;
  readonly #decoder: BlockDecoder;
  readonly #plainReader: RangeReader;
  #stored = new Uint8Array(0);
  #decoded = new Uint8Array(0);

  constructor(file: ReadableFile, decoder: BlockDecoder) {
    this.#file = file;
    this.#decoder = decoder;
    this.#plainReader = new RangeReader(file);
  }

  async *pieces(extent: Extent): AsyncGenerator<DiskPiece> {
    const { offset, length } = extent;
    if (extent.kind !== "data") yield { offset, length, bytes: undefined };
    else if (extent.stored.encoding === "inline") yield { offset, length, bytes: extent.stored.bytes };
    else if (extent.stored.encoding !== "plain")
      yield { offset, length, bytes: await this.#decode(extent.stored, offset, length) };
    else if (length > MIB) yield* this.#plain(offset, length, extent.stored.offset);
    else yield whole({ offset, length, bytes: await this.#read(extent.stored.offset, length) });
  }

  async *#plain(offset: number, length: number, hostOffset: number): AsyncGenerator<DiskPiece> {
    for await (const piece of this.#plainReader.read(hostOffset, hostOffset + length)) {
      yield whole({ ...piece, offset: offset + piece.offset - hostOffset });
    }
  }

  async #decode(
    stored: Exclude<Stored, { encoding: "plain" | "inline" }>,
    offset: number,
    length: number,
  ): Promise<Uint8Array> {
    if (this.#decoded.length < stored.decodedLength) this.#decoded = new Uint8Array(stored.decodedLength);
    const into = this.#decoded.subarray(0, stored.decodedLength);
    const bytes = await this.#read(stored.offset, stored.length);
    try {
      this.#decoder.decode(stored.encoding, bytes, into, stored.skip + length);
    } catch (error) {
      throw decodingFailed(error, offset, stored.offset);
    }
    return into.subarray(stored.skip, stored.skip + length);
  }

  async #read(hostOffset: number, length: number): Promise<Uint8Array> {
    if (this.#stored.length < length) this.#stored = new Uint8Array(alignUp(length, MIB));
    const into = this.#stored.subarray(0, length);
    return into.subarray(0, await this.#file.readAt(into, hostOffset));
  }
}

function whole(piece: ReadPiece): DiskPiece {
  if (piece.bytes.length < piece.length) throw beyondEnd(piece.offset);
  return piece;
}
