/**
 * Verifies the target by reading it back from its storage. If the source is an uncompressed local image, the target is
 * compared with a second decoding of it. Otherwise it is compared with checksums taken during the import.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { hex, isZero } from "../../formats/helpers/bytes.ts";
import { TargetError } from "../errors.ts";
import { readPieces } from "../engine/disk-reader.ts";
import { SUMS_PERIOD } from "../engine/disk-sums.ts";
import type { DiskSums } from "../engine/disk-sums.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import { readTarget } from "../targets/target-reader.ts";
import type { Target } from "../targets/target.ts";
import type { Context, ImageFile, StateOf } from "./state.ts";

const COMPARE_LENGTH = 1024 * 1024;

/** Called after the flush. @throws TargetError TARGET_IO at the first difference */
export async function verifyTarget(context: Context, { input, output, finalSize }: StateOf<"resized">): Promise<void> {
  if (output.sums !== undefined) await compareWithSums(context, output.sums, finalSize);
  else if (input.secondReading !== undefined) await compareWithImage(context, input.secondReading);
  else throw new Error("nothing to verify the target against");
}

export async function addTarget({ target, signal }: Context, sums: DiskSums, size: number): Promise<void> {
  for (const { bytes, offset } of readTarget(target, size)) {
    if (bytes !== undefined) sums.add(bytes, offset);
    await nextTurn();
    throwIfInterrupted(signal);
  }
}

async function compareWithSums(context: Context, sums: DiskSums, size: number): Promise<void> {
  const { target } = context;
  await addTarget(context, sums, size);
  const offset = sums.firstDifference();
  if (offset === undefined) return;
  const place = `in the MiB at offset ${hex(offset)}${offset + SUMS_PERIOD < size ? ` (modulo ${hex(SUMS_PERIOD)})` : ""}`;
  throw new TargetError("TARGET_IO", `verification failed: ${target.name} differs from the source ${place}`, {
    context: { offset },
  });
}

async function compareWithImage({ target, options, signal }: Context, { image, file }: ImageFile): Promise<void> {
  const buffer = Buffer.alloc(COMPARE_LENGTH);
  for await (const piece of readPieces(image, file, options.decoders)) {
    let at = 0;
    while (at < piece.length) {
      // Where the image has zeros, skip the target's holes instead of reading them. They are most of a very large disk.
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
