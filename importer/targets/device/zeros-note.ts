/**
 * Tells the user that zeros have taken space on a device, and how to keep a thin volume thin.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import type { Remedy } from "../../../formats/remedy.ts";
import { KEEP_THIN } from "../../options.ts";
import type { BlockDeviceOptions } from "./device-options.ts";

/** Fewer bytes of zeros get no note. */
const MANY_ZEROS = 16 * MIB;

export function zerosNotes(allocatedBytes: number, options: BlockDeviceOptions): Warning[] {
  if (allocatedBytes < MANY_ZEROS || options.preallocate !== "off") return [];
  const because = options.unwrittenIsZero ? ", because they held data; only a new, unencrypted volume stays thin" : "";
  const message = `filled ${Math.round(allocatedBytes / MIB)} MiB of holes with zeros${because}.`;
  return [{ code: "ZEROS_WRITTEN", message, advice: adviceToKeepThin(options) }];
}

export function adviceToKeepThin({ unwrittenIsZero, thinAdvice, preallocate }: BlockDeviceOptions): Remedy {
  return unwrittenIsZero || preallocate !== "off" ? "" : (thinAdvice ?? KEEP_THIN);
}
