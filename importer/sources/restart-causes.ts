/**
 * Says whether a failed or streamed source is worth reading again. The processor decides whether to do so.
 */
import { FormatError } from "../../formats/errors.ts";
import { SourceError } from "../errors.ts";
import type { Spill } from "../io/spill.ts";
import type { Source } from "./source.ts";
import { isSame } from "../http/response/representation.ts";

/**
 * Why reading a source again may succeed.
 * - `moved`: the URL now redirects to another path, which may be another release of the image
 * - `needs-ranges`: range requests would avoid a spill file
 * - `mixed-versions`: the remote file may have changed while it was read
 * - `ranges-unusable`: range requests failed, but a single GET may work
 * - `not-resumable`: the download broke off and cannot be resumed
 */
export type SourceCause = "moved" | "needs-ranges" | "mixed-versions" | "ranges-unusable" | "not-resumable";

/**
 * Thrown if the image is being streamed only because a range request failed temporarily. The import then restarts, and
 * retries range requests instead of streaming.
 */
class RangesPreferred extends SourceError {}

/**
 * Opens the spill file, or throws RangesPreferred to restart the import with range requests. A restart gives up the
 * running download, and fails if the URL has expired since. So it is chosen only if a trial range request succeeds, or
 * if the spill file cannot be created.
 * @throws RangesPreferred, and what `openSpill` throws
 */
export async function spillOrRestart(source: Source, openSpill: () => Spill): Promise<Spill> {
  const { download } = source;
  if (download?.mayHaveRanges !== true || source.reopen === undefined) return openSpill();
  const message = `a range request to ${source.name} failed, and without ranges the image needs a spill file`;
  if (await download.servesRangeAgain()) throw new RangesPreferred("SOURCE_UNAVAILABLE", message);
  try {
    return openSpill();
  } catch (cause) {
    throw new RangesPreferred("SOURCE_UNAVAILABLE", message, { cause });
  }
}

/** Every cause that may explain the error, in the order in which their remedies are tried. */
export function restartCauses({ download }: Source, error: unknown): SourceCause[] {
  const { file, usesRanges = false } = download ?? {};
  const { wasSeenChanged = false, wasJoinedUnvalidated = false } = file ?? {};
  const causes: SourceCause[] = [];
  if (error instanceof FormatError) {
    if (wasSeenChanged || wasJoinedUnvalidated) causes.push("mixed-versions");
  } else if (error instanceof SourceError) {
    if (error.context.moved === true) causes.push("moved");
    if (error instanceof RangesPreferred) causes.push("needs-ranges");
    if (wasSeenChanged) causes.push("mixed-versions");
    if (error.context.ranges === "unusable" && (usesRanges || wasSeenChanged)) causes.push("ranges-unusable");
    if (error.context.restart === "from-zero") causes.push("not-resumable");
  }
  return causes;
}

/** Whether the error was raised because another response showed a new version of the file. */
export function isSeenChange({ download }: Source, error: unknown): boolean {
  return error === download?.file.change;
}

/** A server without ranges and validators is reported as changed, although it has only failed to prove the opposite. */
export function showsChange(error: unknown): boolean {
  return error instanceof SourceError && error.code === "SOURCE_CHANGED" && error.context.rangeIgnored !== true;
}

/** Whether a validator, a revision or a checksum shows that a reopened source is the one that was first read. */
export function isSameVersion(failed: Source, source: Source, hasChecksum: boolean): boolean {
  const [before, now] = [failed.download, source.download];
  if (failed.size !== source.size || failed.revision !== source.revision) return false;
  if (before === undefined || now === undefined) return hasChecksum || Boolean(source.revision);
  const isProven = hasChecksum || before.version !== undefined;
  return isProven && before.version === now.version && isSame(before.file.representation, now.file.representation);
}
