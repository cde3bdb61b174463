/** Opens the spill file of a streamed image, unless a restart with range requests would make it unnecessary. */
import { spillInto } from "../engine/stream/spill-file.ts";
import { SourceError } from "../errors.ts";
import type { Spill } from "../io/spill.ts";
import type { Context } from "./state.ts";

/**
 * Thrown if the image is being streamed only because a range request failed temporarily. The import then restarts, and
 * retries range requests instead of streaming.
 */
export class RangesPreferred extends SourceError {}

/**
 * Opens the spill file, or throws RangesPreferred to restart the import with range requests. A restart gives up the
 * running download, and fails if the URL has expired since. So it is chosen only if a trial range request succeeds, or
 * if the spill file cannot be created.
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
