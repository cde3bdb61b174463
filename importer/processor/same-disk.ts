/**
 * Decodes a source again, to tell whether its content has changed or only its date or ETag.
 */
import { FormatError } from "../../formats/errors.ts";
import { DiskSums } from "../engine/disk-sums.ts";
import { SourceError } from "../errors.ts";
import type { Source } from "../sources/source.ts";
import { trace } from "../system/trace.ts";
import type { Before, Context } from "./state.ts";
import { addTarget } from "./verify.ts";

/** Whether reading the target back gives exactly this image. False for `null:` and in an overlay chain. */
export function canReadBack({ target, role }: Context): boolean {
  return target.keepsData && role.followedBy !== "overlay" && role.overlay === undefined;
}

/**
 * Whether `source`, a newly opened copy of the imported source, decodes to the disk that was just imported. Also false
 * if the two cannot be compared. The caller closes `source`.
 */
export async function givesSameDisk(context: Context, state: Before<"Complete">, source: Source): Promise<boolean> {
  if (source.size !== context.source.size) return false;
  const first = state.writing.sums;
  if (first === undefined && !canReadBack(context)) return false;
  trace(`reading ${source.name} again, since it may have changed`);
  const sums = new DiskSums(first?.shared.slice(0));
  try {
    const again = { ...source, locks: undefined, close: () => undefined };
    if ((await context.decodeInto(sums, again)) !== state.virtualSize) return false;
  } catch (error) {
    if (error instanceof FormatError || error instanceof SourceError) return false;
    throw error;
  }
  if (first === undefined) await addTarget(context, sums, state.finalSize);
  return sums.firstDifference() === undefined;
}
