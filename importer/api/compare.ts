/**
 * compare(): whether two images of any format hold the same disk.
 */
import type { DiskPiece } from "../io/range-reader.ts";
import { amended, FormatError } from "../../formats/errors.ts";
import { advise, replaceOption, wordWarnings, type Audience } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { DiskReader, readPieces } from "../io/disk-reader.ts";
import { firstDifference } from "../engine/first-difference.ts";
import { RemoteComparison } from "../engine/remote/compare-remote.ts";
import { SourceError, UsageError } from "../errors.ts";
import { interruptible } from "../system/event-loop-yielder.ts";
import { orInterrupted } from "../system/or-interrupted.ts";
import { Resources } from "../system/resources.ts";
import { adoptSource, Call, isVirtualMachine, type PendingSource } from "./call.ts";
import { COMPARE_RULES } from "./check-options.ts";
import { openImage, type OpenedImage } from "./open-image.ts";
import type { CompareOptions, Comparison, ImageSource } from "./types.ts";
import { enter } from "./entry.ts";

/** Unrelated disks usually differ within this length. It is compared first, since a used image may store it last. */
const START_LENGTH = 4096;

/**
 * Compares the decoded contents. Without `strict`, the shorter disk counts as padded with zeros.
 * @throws FormatError, SourceError, UsageError, Interrupted
 */
export async function compare(
  a: ImageSource,
  b: ImageSource,
  options: CompareOptions = {},
  /** @internal */ to: Audience = "library",
): Promise<Comparison> {
  return await enter(to, options, async (warnings) => {
    await using resources = new Resources();
    const [first, second] = [adoptSource(a, resources), adoptSource(b, resources)];
    const call = new Call(options, COMPARE_RULES, resources, warnings);
    if (options.strict === true && options.ignoreExcess === true) {
      throw new UsageError(advise`${OPTION.strict} and ${OPTION.ignoreExcess} are mutually exclusive`);
    }
    return await orInterrupted(compareImages(call, first, second, options), call.signal);
  });
}

async function compareImages(
  call: Call,
  first: PendingSource,
  second: PendingSource,
  { strict = false, ignoreExcess = false, secondFormat }: CompareOptions,
): Promise<Comparison> {
  // A snapshot is meant for whichever image is a VM.
  const mayIgnoreSnapshot = [first, second].some(isVirtualMachine);
  const a = await openImage(call, first, { mayIgnoreSnapshot });
  call.warnings.scope().add(...a.warnings);
  // A disk that still holds a compressed image must not pass for that image's content.
  const reading = { ...call.withoutJoin, format: secondFormat, unwrap: secondFormat !== "raw" };
  const b = await openImage(call, second, { mayIgnoreSnapshot, ...reading }).catch(inSecondImage);
  call.warnings.scope().add(...b.warnings.map((one) => ({ ...one, message: `second image: ${one.message}` })));
  if (ignoreExcess && a.virtualSize === 0 && b.virtualSize > 0) {
    throw new SourceError("SOURCE_TRUNCATED", `${a.name} is empty, so nothing would be compared`, {
      remedy: "Check the download or command that produced it.",
    });
  }
  const sizes = [a.virtualSize, b.virtualSize] as const;
  const warnings = wordWarnings(call.warnings.all, call.warnings.audience);
  if (strict && a.virtualSize !== b.virtualSize) return { equal: false, firstDifference: null, sizes, warnings };
  const offset = await findDifference(call, a, b, ignoreExcess ? a.virtualSize : Infinity);
  return { equal: offset === undefined, firstDifference: offset ?? null, sizes, warnings };
}

async function findDifference(call: Call, a: OpenedImage, b: OpenedImage, end: number): Promise<number | undefined> {
  const remote = [a, b].find(({ file }) => file.downloader !== undefined);
  const local = [a, b].find(({ file }) => file.spec.remote === undefined);
  if (remote === undefined || local === undefined) return await compareInOrder(call, a, b, end);
  const atStart = await compareInOrder(call, a, b, Math.min(end, START_LENGTH));
  if (atStart !== undefined) return atStart;
  using reader = new DiskReader(local.image, local.file, call.decoding.decoders);
  const pieces: DiskReader["pieces"] = (...range) =>
    local === b ? ofSecondImage(reader.pieces(...range)) : reader.pieces(...range);
  using comparison = new RemoteComparison({ pieces }, call.decoding.decoders, call.signal);
  return await comparison.firstDifference(remote.image, remote.file, end);
}

async function compareInOrder(
  { decoding, signal }: Call,
  a: OpenedImage,
  b: OpenedImage,
  end: number,
): Promise<number | undefined> {
  // `await using` frees the decoders even if the comparison stops early, at the first difference.
  await using left = interruptible(readPieces(a.image, a.file, decoding.decoders, end), signal);
  await using right = interruptible(ofSecondImage(readPieces(b.image, b.file, decoding.decoders, end)), signal);
  return await firstDifference(left, right, end);
}

async function* ofSecondImage(pieces: AsyncIterable<DiskPiece>): AsyncGenerator<DiskPiece> {
  try {
    yield* pieces;
  } catch (error) {
    inSecondImage(error);
  }
}

/** Says which image is at fault, and makes advice to set the format name that image's option. */
function inSecondImage(error: unknown): never {
  if (!(error instanceof FormatError)) throw error;
  const remedy = error.advice && replaceOption(error.advice, OPTION.format, OPTION.secondFormat);
  throw amended(error, { message: `second image: ${error.message}`, remedy });
}
