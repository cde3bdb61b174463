/**
 * Reopens a source for another attempt. A remote file that is still being written would give half a disk, so it waits for that.
 */
import { SourceError } from "../errors.ts";
import type { Source } from "../sources/source.ts";
import { orInterrupted } from "../system/or-interrupted.ts";

/** A file that has changed must stay the same for so long, within five minutes. */
const REST_MS = 5000;
const MAX_LOOKS = 60;

/** After so many looks, a file that was always new and of one size is taken to be generated for each request. */
const LOOKS_IF_GENERATED = 3;

/** @param failed the source of the last attempt @throws SourceError, Interrupted */
export async function reopenAtRest(
  reopen: () => Promise<Source>,
  failed: Source,
  signal: AbortSignal,
): Promise<Source> {
  let mayBeGenerated = failed.download?.isFresh === true;
  for (let looks = 1, before = failed; looks <= MAX_LOOKS; looks++) {
    const source = await orInterrupted(reopen(), signal, (late) => late.close());
    const { download, size, version } = source;
    if (download?.isFresh !== true || (size === before.size && version === before.version)) return source;
    mayBeGenerated &&= size === before.size;
    if (mayBeGenerated && looks === LOOKS_IF_GENERATED) {
      download.isOneStream = true;
      return source;
    }
    before = source;
    source.close();
    await orInterrupted(download.file.client.pace.delay(REST_MS, signal), signal, () => undefined);
  }
  throw new SourceError("SOURCE_CHANGED", `${failed.name} is still being written after five minutes`, {
    remedy: "Try again once it is complete.",
  });
}
