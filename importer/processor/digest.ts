/**
 * Computes the SHA-256 of a whole disk.
 */
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { readPieces } from "../engine/disk-reader.ts";
import type { DiskPiece } from "../engine/disk-reader.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import { readTarget } from "../targets/target-reader.ts";
import type { Context, ImageFile } from "./state.ts";

const zeros = Buffer.alloc(1024 * 1024);

/**
 * Reads the target back, or decodes the source again if the target is `null:`.
 * @param size the disk size in bytes
 */
export async function digestTarget(
  { target, options, signal }: Context,
  size: number,
  source: ImageFile | undefined,
): Promise<string> {
  const pieces =
    target.kind === "null" && source !== undefined
      ? readPieces(source.image, source.file, options.decoders)
      : readTarget(target, size);
  return await sha256Of(pieces, size, async () => {
    await nextTurn();
    throwIfInterrupted(signal);
  });
}

/** @param pause called about once per MiB, so that signals are handled */
async function sha256Of(
  pieces: Iterable<DiskPiece> | AsyncIterable<DiskPiece>,
  size: number,
  pause: () => Promise<void>,
): Promise<string> {
  const hash = createHash("sha256");
  let hashed = 0;
  for await (const { length, bytes } of pieces) {
    if (bytes === undefined) await hashZeros(length);
    else hash.update(bytes);
    hashed += length;
    await pause();
  }
  await hashZeros(size - hashed);
  return hash.digest("hex");

  async function hashZeros(count: number): Promise<void> {
    for (let left = count; left > 0; left -= zeros.length) {
      hash.update(left < zeros.length ? zeros.subarray(0, left) : zeros);
      await pause();
    }
  }
}
