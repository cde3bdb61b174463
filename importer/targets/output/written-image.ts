/**
 * Reads the disk in a finished file with the parser of its format, as any other program would.
 */
import { createBlockDecoder, type BlockDecoder } from "../../../formats/codecs/block-decoder.ts";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import type { DiskFormat, DiskImage, Extent, Parsing, Stored } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { diskFormats } from "../../../formats/registry.ts";
import { TargetError } from "../../errors.ts";
import { checkFulfilled } from "../../io/drive-parser.ts";
import type { Target } from "../target.ts";

/** The extents of this much of the disk are listed at first, and of twice as much each further time. */
const LISTED_LENGTH = 32 * MIB;

/** Reading throws TargetError TARGET_IO, also if the file is not a valid image. */
export class WrittenImage {
  readonly #file: Target;
  readonly #format: DiskFormat;
  readonly #libraries: DecoderChoice;
  #length: number | undefined;
  #parsed: DiskImage | undefined;
  #decoder: BlockDecoder | undefined;
  #stored = new Uint8Array(0);
  #decoded = new Uint8Array(0);

  constructor(file: Target, name: DiskFormat["name"], libraries: DecoderChoice) {
    this.#file = file;
    this.#format = diskFormats.find((one) => one.name === name) as DiskFormat;
    this.#libraries = libraries;
  }

  get isComplete(): boolean {
    return this.#length !== undefined;
  }

  /** Says that the file has all its structures. */
  complete(length: number): void {
    this.#length = length;
  }

  readAt(into: Uint8Array, start: number): number {
    const wanted = into.subarray(0, Math.max(0, (this.#image.virtualSize ?? 0) - start)).fill(0);
    for (const extent of this.#extents(start, start + wanted.length)) {
      const part = wanted.subarray(extent.offset - start, extent.offset - start + extent.length);
      if (extent.kind === "data") this.#checked(() => this.#read(extent.stored, part));
    }
    return wanted.length;
  }

  nextData(offset: number): number {
    return this.#extents(offset, this.#image.virtualSize ?? 0).find(({ kind }) => kind === "data")?.offset ?? Infinity;
  }

  /** The next read parses the file anew. That matters after a flush, since what was read before may not be on the storage. */
  close(): void {
    this.#decoder?.close();
    this.#parsed = this.#decoder = undefined;
  }

  get #image(): DiskImage {
    return (this.#parsed ??= this.#checked(() => this.#parse(this.#format.open(this.#length))));
  }

  *#extents(start: number, end: number): Generator<Extent> {
    for (let at = start, most = LISTED_LENGTH; at < end; most *= 2) {
      const length = Math.min(end - at, most);
      for (const extent of this.#checked(() => this.#parse(this.#image.extents(at, length)))) {
        at = extent.offset + extent.length;
        yield extent;
      }
    }
  }

  #read(stored: Stored, into: Uint8Array): void {
    if (stored.encoding === "inline") into.set(stored.bytes);
    else if (stored.encoding === "plain") checkFulfilled(stored, this.#file.readAt(into, stored.offset));
    else {
      if (this.#stored.length < stored.length) this.#stored = new Uint8Array(stored.length);
      if (this.#decoded.length !== stored.decodedLength) this.#decoded = new Uint8Array(stored.decodedLength);
      const count = this.#file.readAt(this.#stored.subarray(0, stored.length), stored.offset);
      this.#decoder ??= createBlockDecoder(this.#libraries);
      this.#decoder.decode(stored.encoding, this.#stored.subarray(0, count), this.#decoded, stored.skip + into.length);
      into.set(this.#decoded.subarray(stored.skip, stored.skip + into.length));
    }
  }

  #parse<T>(parsing: Parsing<T>): T {
    let step = parsing.next();
    while (step.done !== true) {
      const bytes = new Uint8Array(step.value.length);
      step = parsing.next(bytes.subarray(0, checkFulfilled(step.value, this.#file.readAt(bytes, step.value.offset))));
    }
    return step.value;
  }

  #checked<T>(read: () => T): T {
    try {
      return read();
    } catch (cause) {
      if (!(cause instanceof FormatError)) throw cause;
      throw new TargetError("TARGET_IO", `${this.#file.name} differs from what was written: ${cause.message}`, {
        cause,
      });
    }
  }
}
