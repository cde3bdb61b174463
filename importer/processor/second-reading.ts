/**
 * Opens the image a second time, for --verify and for --digest with `null:`.
 *
 * That needs an uncompressed file. With a checksum the first reading is a stream, so the file is opened again beside
 * it.
 */
import { driveParser } from "../io/drive-parser.ts";
import { UsageError } from "../errors.ts";
import { unwrapFile } from "../unwrap/unwrap.ts";
import type { UnwrapOptions, Unwrapped } from "../unwrap/unwrap.ts";
import type { Context, ImageFile } from "./state.ts";

/**
 * Called before anything is written. Undefined if the options do not need it.
 * @throws UsageError if the source can be read only once
 */
export async function openSecondReading(
  { options, source, target }: Context,
  first: Unwrapped,
  unwrapping: UnwrapOptions,
): Promise<ImageFile | undefined> {
  if (!options.verify && !(options.digest && target.kind === "null")) return undefined;
  const again = first.file === undefined && source.file !== undefined;
  const unwrapped = again ? await unwrapFile(source.file, unwrapping) : first;
  const { file, format } = unwrapped;
  if (file !== undefined) return { image: await driveParser(format.open(file.size), file), file };
  if (again) await unwrapped.stream?.close();
  const option = options.verify ? "--verify" : "--digest with null:";
  throw new UsageError(`${option} needs a source that can be read twice: an uncompressed file`, {
    remedy:
      "For other sources, use --checksum to verify the input, or --digest with a file or device target to hash the output.",
  });
}
