/**
 * Computes the SHA-256 of a whole disk.
 */
import { createHash } from "node:crypto";
import { readPieces } from "../engine/disk-reader.ts";
import type { DiskPiece } from "../engine/disk-reader.ts";
import { piecesOf } from "../targets/range-set.ts";
import { readBack, withProgress } from "./read-back.ts";
import type { Context, ImageFile } from "./state.ts";

const zeros = Buffer.alloc(1024 * 1024);

/**
 * Reads the target back, or decodes the source again if the target is `null:`.
 * @param size the disk size in bytes
 */
export async function digestTarget(context: Context, size: number, source: ImageFile | undefined): Promise<string> {
  const pieces =
    context.target.kind === "null" && source !== undefined
      ? readPieces(source.image, source.file, context.options.decoders)
      : readBack(context, size);
  const hash = createHash("sha256");
  for await (const { length, bytes } of withProgress(context, withShortHoles(pieces, size))) {
    hash.update(bytes ?? zeros.subarray(0, length));
  }
  return hash.digest("hex");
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
  for (const [from, to] of piecesOf([[start, end]], zeros.length))
    yield { offset: from, length: to - from, bytes: undefined };
}
