/**
 * Warnings about an image and its wrappers, which strict mode turns into errors.
 */
import type { Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import type { RunOptions } from "./run-options.ts";
import type { ImageInput } from "./state.ts";

/** @throws FormatError FORMAT_INVALID in strict mode, if there is one */
export function checkWarnings({ unwrapped, image }: ImageInput, { strict }: RunOptions): readonly Warning[] {
  const warnings = [...unwrapped.warnings, ...image.warnings];
  const [first] = warnings;
  if (first === undefined || !strict) return warnings;
  throw new FormatError("FORMAT_INVALID", `${first.message} [${first.code}]`, {
    remedy: "Without --strict this is a warning.",
    context: { warnings: warnings.map((warning) => warning.code) },
  });
}
