/**
 * Opens the image a second time, for --verify of a local file, and for --digest if the target `null:` keeps no disk.
 *
 * This works only for an uncompressed file. If the user gave a checksum, the import reads the file as a stream, so the
 * file is unwrapped again here to get random access.
 */
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { driveParser } from "../io/drive-parser.ts";
import { UsageError } from "../errors.ts";
import { unwrapFile, type UnwrapOptions, type Unwrapped } from "../unwrap/unwrap.ts";
import type { Context, ImageFile } from "./state.ts";

/**
 * Opens the image a second time, before anything is written. Returns undefined if neither --verify nor --digest needs
 * that, or if the source can be read only once; --verify then uses checksums taken during the import.
 * @throws UsageError for `null:` with --verify, or with --digest of a source that can be read only once
 */
export async function openSecondReading(
  { options, source, target }: Context,
  first: Unwrapped,
  unwrapping: UnwrapOptions,
): Promise<ImageFile | undefined> {
  if (options.verify && !target.keepsData) {
    throw new UsageError(advise`${OPTION.verify} reads the target back, but ${target.name} discards its data`);
  }
  const isRequired = options.digest && !target.keepsData;
  if (!isRequired && !(options.verify && source.file !== undefined && source.file.spec.remote === undefined))
    return undefined;
  const again = first.file === undefined && source.file !== undefined && first.wrappers.every((name) => name === "tar");
  const unwrapped = again ? await unwrapFile(source.file, unwrapping) : first;
  const { file, format } = unwrapped;
  if (file !== undefined) return { image: await driveParser(format.open(file.size), file), file };
  if (again) await unwrapped.stream?.close();
  if (!isRequired) return undefined;
  throw new UsageError(
    advise`${OPTION.digest} with null: needs a source that can be read twice: an uncompressed file`,
    {
      remedy: advise`For other sources, use ${OPTION.checksum} to verify the input, or ${OPTION.digest} with a file or device target to hash the output.`,
    },
  );
}
