/**
 * Opens the spill file of a streamed image, unless range requests can do without one.
 */
import { spillInto } from "../engine/stream/spill-file.ts";
import { SourceError } from "../errors.ts";
import type { Spill } from "../io/spill.ts";
import type { Context } from "./state.ts";

/** Asks for another attempt that waits for range requests, after a transient failure of them forced streaming. */
export class RangesPreferred extends SourceError {}

/**
 * Opens the spill file, or asks for a restart with range requests. The link may have expired, so the first GET is
 * abandoned only if a range request succeeds, or if the spill file cannot be created.
 * @throws RangesPreferred, and the same errors as `spillInto`
 */
export async function openSpill({ source, options }: Context): Promise<Spill> {
  const { download } = source;
  if (download?.mayHaveRanges !== true || source.reopen === undefined) return spillInto(options.spillFolder);
  const message = `a range request to ${source.name} failed, and without ranges the image needs a spill file`;
  if (await download.servesRangeAgain()) throw new RangesPreferred("SOURCE_UNAVAILABLE", message);
  try {
    return spillInto(options.spillFolder);
  } catch (cause) {
    throw new RangesPreferred("SOURCE_UNAVAILABLE", message, { cause });
  }
}
