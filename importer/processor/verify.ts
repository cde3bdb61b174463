/**
 * Verifies the target by reading it back from its storage. If the source is an uncompressed local image, the target is
 * compared with a second decoding of it. Otherwise it is compared with checksums taken during the import.
 */
import { hex } from "../../formats/helpers/bytes.ts";
import { TargetError } from "../errors.ts";
import { readPieces } from "../io/disk-reader.ts";
import { SUMS_PERIOD, type DiskSums } from "../engine/disk-sums.ts";
import { firstDifference } from "../engine/first-difference.ts";
import { interruptible } from "../system/event-loop-yielder.ts";
import { readBack } from "../targets/target-reader.ts";
import { withProgress } from "./read-back.ts";
import type { Context, ImageFile, StateOf } from "./state.ts";

/** Called after the flush. @throws TargetError TARGET_IO at the first difference */
export async function verifyTarget(context: Context, state: StateOf<"resized">): Promise<void> {
  const { input, writing } = state;
  const size = verifiedSize(state);
  if (writing.sums !== undefined) await compareWithSums(context, writing.sums, size);
  else if (input.secondReading !== undefined) await compareWithImage(context, input.secondReading, size);
  else throw new Error("nothing to verify the target against");
}

/** How many bytes `verifyTarget` reads. */
export function verifiedSize({ writing, virtualSize, finalSize }: StateOf<"resized">): number {
  return writing.sums === undefined ? virtualSize : finalSize;
}

export async function addTarget(context: Context, sums: DiskSums, size: number): Promise<void> {
  for await (const { bytes, offset } of withProgress(context, readBack(context.target, size))) {
    if (bytes !== undefined) sums.add(bytes, offset);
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

async function compareWithImage(context: Context, { image, file }: ImageFile, size: number): Promise<void> {
  await using expected = interruptible(readPieces(image, file, context.options.decoders), context.signal);
  await using stored = withProgress(context, readBack(context.target, size));
  const offset = await firstDifference(expected, stored);
  if (offset === undefined) return;
  const message = `verification failed: ${context.target.name} differs from the source at offset ${hex(offset)}`;
  const isLive = context.source.locks?.hasWriter === true;
  const remedy = isLive ? "Another process is writing to the source, so stop it or convert a snapshot." : undefined;
  throw new TargetError("TARGET_IO", message, { remedy, context: { offset } });
}
