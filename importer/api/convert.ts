/**
 * convert(): writes the disk in an image to a file, a block device or a pipe.
 */
import { adoptSource } from "./call.ts";
import { convertOne } from "./convert-one.ts";
import type { ConvertOptions, ConvertResult, DiskStream, ImageSource } from "./types.ts";
import { enter } from "./entry.ts";
import type { Audience } from "../../formats/remedy.ts";

/**
 * Converts an image to a raw disk or another output format. After a failure or an abort, an existing file is unchanged, and a
 * device that was written to holds nothing bootable.
 * @param target a file, a block device, `null:`, `-` for standard output, or a stream
 * @throws FormatError, SourceError, TargetError, UsageError, Interrupted
 */
export async function convert(
  source: ImageSource,
  target: string | URL | DiskStream,
  options: ConvertOptions = {},
  /** @internal */ to: Audience = "library",
): Promise<ConvertResult> {
  return await enter(to, options, (warnings) =>
    convertOne((resources) => adoptSource(source, resources), target, options, warnings),
  );
}
