/**
 * compare(): whether two images of any format hold the same disk.
 */
import { advise, OPTION, wordWarnings } from "../../formats/remedy.ts";
import { readPieces } from "../engine/disk-reader.ts";
import { firstDifference } from "../engine/first-difference.ts";
import { UsageError } from "../errors.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import type { PendingSource } from "./call.ts";
import { adoptSource, Call } from "./call.ts";
import { COMPARE_RULES } from "./check-options.ts";
import { interruptible, openImage } from "./open-image.ts";
import type { CompareOptions, Comparison, ImageSource } from "./types.ts";

/**
 * Compares the decoded contents. Without `strict`, the shorter disk counts as padded with zeros.
 * @throws FormatError, SourceError, UsageError, Interrupted
 */
export async function compare(a: ImageSource, b: ImageSource, options: CompareOptions = {}): Promise<Comparison> {
  await using resources = new Resources();
  const [first, second] = [adoptSource(a, resources), adoptSource(b, resources)];
  const call = new Call(options, COMPARE_RULES, resources);
  if (options.strict === true && options.ignoreExcess === true) {
    throw new UsageError(advise`${OPTION.strict} and ${OPTION.ignoreExcess} are mutually exclusive`);
  }
  return await orInterrupted(compareImages(call, first, second, options), call.signal);
}

async function compareImages(
  call: Call,
  first: PendingSource,
  second: PendingSource,
  { strict = false, ignoreExcess = false }: CompareOptions,
): Promise<Comparison> {
  const a = await openImage(call, first);
  const b = await openImage(call, second, false);
  const sizes = [a.virtualSize, b.virtualSize] as const;
  const warnings = wordWarnings([...call.warnings, ...call.notes, ...a.warnings, ...b.warnings]);
  if (strict && a.virtualSize !== b.virtualSize) return { equal: false, firstDifference: null, sizes, warnings };
  // `await using` frees the decoders even if the comparison stops early, at the first difference.
  await using left = interruptible(readPieces(a.image, a.file, call.decoding.decoders), call.signal);
  await using right = interruptible(readPieces(b.image, b.file, call.decoding.decoders), call.signal);
  const offset = await firstDifference(left, right, ignoreExcess ? a.virtualSize : Infinity);
  return { equal: offset === undefined, firstDifference: offset ?? null, sizes, warnings };
}
