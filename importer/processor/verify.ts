/**
 * Reads the target back and compares it with a second decoding of the source.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { hex, isZero } from "../../formats/bytes.ts";
import { TargetError } from "../errors.ts";
import { readPieces } from "../engine/disk-reader.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import type { Target } from "../targets/target.ts";
import type { Context, ImageFile } from "./state.ts";

const COMPARE_LENGTH = 1024 * 1024;

/** @throws TargetError TARGET_IO at the first byte that differs */
export async function verifyTarget({ target, options, signal }: Context, { image, file }: ImageFile): Promise<void> {
  const buffer = Buffer.alloc(COMPARE_LENGTH);
  for await (const piece of readPieces(image, file, options.decoders)) {
    let at = 0;
    while (at < piece.length) {
      // Skip zeros that are holes in the target, which make up most of a very large disk.
      if (piece.bytes === undefined) at = Math.max(at, target.nextData(piece.offset + at) - piece.offset);
      const length = Math.min(COMPARE_LENGTH, piece.length - at);
      const expected = piece.bytes?.subarray(at, at + length);
      if (length > 0) compare(target, piece.offset + at, buffer.subarray(0, length), expected);
      at += COMPARE_LENGTH;
      await nextTurn();
      throwIfInterrupted(signal);
    }
  }
}

function compare(target: Target, offset: number, buffer: Buffer, expected: Uint8Array | undefined): void {
  const count = target.readAt(buffer, offset);
  const equal = count === buffer.length && (expected === undefined ? isZero(buffer) : buffer.equals(expected));
  if (equal) return;
  let at = 0;
  while (at < count && buffer[at] === (expected?.[at] ?? 0)) at += 1;
  throw new TargetError(
    "TARGET_IO",
    `verification failed: ${target.name} differs from the source at offset ${hex(offset + at)}`,
    {
      context: { offset: offset + at },
    },
  );
}
