/**
 * Checks that an unchanged target still holds its disk, which neither its date nor its record shows.
 */
import { FormatError } from "../../../formats/errors.ts";
import { digestImage } from "../../processor/digest.ts";
import { absolutePath } from "../../system/os-path.ts";
import { Resources } from "../../system/resources.ts";
import { Warnings } from "../../warnings.ts";
import { Call } from "../call.ts";
import { CONVERT_RULES } from "../check-options.ts";
import { openImage } from "../open-image.ts";
import type { ConvertOptions } from "../types.ts";

/** @throws SourceError, Interrupted */
export async function hasDigest(
  target: string,
  digest: string,
  options: ConvertOptions,
  { signal, env }: Call,
): Promise<boolean> {
  await using resources = new Resources();
  // The page cache would hide what the storage holds.
  const reading = { format: options.outputFormat ?? "raw", directSource: true, forceShare: true, signal, env };
  const call = new Call(reading, CONVERT_RULES, resources, new Warnings());
  try {
    const image = await openImage(call, absolutePath(target), { unwrap: false });
    return (await digestImage(image, call.decoding.decoders, signal)) === digest;
  } catch (error) {
    if (error instanceof FormatError) return false;
    throw error;
  }
}
