/**
 * Hashes a whole disk, for `--digest` or for an OVA's manifest.
 */
import { createHash, type Hash } from "node:crypto";
import type { DiskPiece } from "../io/range-reader.ts";
import { digestDiffers } from "../../formats/archives/ova-package.ts";
import type { DecoderChoice } from "../../formats/codecs/codec.ts";
import { interruptible } from "../system/event-loop-yielder.ts";
import { readPieces } from "../io/disk-reader.ts";
import { splitRanges } from "../targets/range-set.ts";
import type { LateManifest } from "../unwrap/manifest-check.ts";
import { readBack } from "../targets/target-reader.ts";
import { withProgress } from "./read-back.ts";
import type { Context, ImageFile } from "./state.ts";

const zeros = Buffer.alloc(1024 * 1024);

/**
 * Reads the target back, or decodes the source again if the target is `null:`.
 * @param size the disk size in bytes
 */
export async function digestTarget(context: Context, size: number, source: ImageFile | undefined): Promise<string> {
  const pieces =
    !context.target.keepsData && source !== undefined
      ? readPieces(source.image, source.file, context.options.decoders)
      : readBack(context.target, size);
  return (await hashPieces(context, "sha256", pieces, size)).digest("hex");
}

/** The digest of a disk outside an import. @throws FormatError, SourceError, Interrupted */
export async function digestImage(
  { image, file }: ImageFile,
  decoders: DecoderChoice,
  signal: AbortSignal,
): Promise<string> {
  const pieces = withShortHoles(readPieces(image, file, decoders), image.virtualSize ?? 0);
  return (await hashAll("sha256", interruptible(pieces, signal))).digest("hex");
}

/** Hashes a temporary disk in step with its encoder, so that both are one pass. */
export class RunningDigest {
  readonly #hash = createHash("sha256");
  readonly #pieces: AsyncIterator<DiskPiece>;
  #reached = 0;

  constructor(context: Context, size: number) {
    this.#pieces = interruptible(withShortHoles(readBack(context.target, size), size), context.signal);
  }

  /** @throws TargetError, Interrupted */
  async reach(offset: number): Promise<void> {
    while (this.#reached < offset) {
      const next = await this.#pieces.next();
      if (next.done === true) throw new Error(`the disk ends before ${offset}`);
      const { length, bytes } = next.value;
      this.#hash.update(bytes ?? zeros.subarray(0, length));
      this.#reached += length;
    }
  }

  /** Called once the disk's end is reached. */
  finish(): string {
    return this.#hash.digest("hex");
  }
}

/** @throws FormatError FORMAT_CORRUPT if the written disk is not the one that the manifest lists */
export async function checkLateManifest(context: Context, { name, digest, length, tail }: LateManifest): Promise<void> {
  const hash = await hashPieces(context, digest.algorithm, readBack(context.target, length), length);
  if (hash.update(tail).digest("hex") !== digest.hex) throw digestDiffers(name, digest.algorithm);
}

async function hashPieces(
  context: Context,
  algorithm: string,
  pieces: Iterable<DiskPiece> | AsyncIterable<DiskPiece>,
  size: number,
): Promise<Hash> {
  return await hashAll(algorithm, withProgress(context, withShortHoles(pieces, size)));
}

async function hashAll(algorithm: string, pieces: AsyncIterable<DiskPiece>): Promise<Hash> {
  const hash = createHash(algorithm);
  for await (const { length, bytes } of pieces) hash.update(bytes ?? zeros.subarray(0, length));
  return hash;
}

/** Cuts holes to the length of `zeros`, and pads the disk with holes up to `size`. */
async function* withShortHoles(
  pieces: Iterable<DiskPiece> | AsyncIterable<DiskPiece>,
  size: number,
): AsyncGenerator<DiskPiece> {
  let end = 0;
  for await (const piece of pieces) {
    end = piece.offset + piece.length;
    yield* piece.bytes === undefined ? holes(piece.offset, end) : [piece];
  }
  yield* holes(end, size);
}

function* holes(start: number, end: number): Generator<DiskPiece> {
  for (const [from, to] of splitRanges([[start, end]], zeros.length))
    yield { offset: from, length: to - from, bytes: undefined };
}
