/**
 * convert(): writes the disk in an image to a file or block device.
 */
import { adoptSource } from "./call.ts";
import { convertOne } from "./convert-one.ts";
import type { ConvertOptions, ConvertResult, ImageSource } from "./types.ts";
import { explainHost } from "./explain-host.ts";

/**
 * Converts an image to a raw disk or a qcow2 file. After a failure or an abort, an existing file is unchanged, and a
 * device that was written to holds nothing bootable.
 * @param target a file, a block device, or `null:`
 * @throws FormatError, SourceError, TargetError, UsageError, Interrupted
 */
export async function convert(
  source: ImageSource,
  target: string | URL,
  options: ConvertOptions = {},
): Promise<ConvertResult> {
  return await convertOne((resources) => adoptSource(source, resources), target, options).catch(explainHost);
}
