/**
 * Notices a file that is still being copied to its server. Each response for it is complete, so only a later one tells.
 */
import { FormatError } from "../../formats/errors.ts";
import { changed, RANGE_STATUSES, showsChange } from "../download/continuation.ts";
import { SourceError } from "../errors.ts";
import { pause } from "../http/timing/clock.ts";
import { trace } from "../system/trace.ts";
import { STABLE_MS } from "./reopen-when-stable.ts";
import type { Context, Input } from "./state.ts";

/** An older file counts as complete. */
const RECENT_MS = 60_000;

/** How long a file must have been left alone if nothing suggests that it is short. Dates have whole seconds. */
const QUIET_MS = 2000;

/** Called before the commit. @throws SourceError SOURCE_CHANGED */
export async function confirmComplete(context: Context, { unwrapped }: Input): Promise<void> {
  const { wrappers, warnings } = unwrapped;
  if (context.options.checksum !== undefined) return;
  if (warnings.some(({ code }) => code === "RAW_SHORTER_THAN_LAYOUT")) return await lookAgain(context, STABLE_MS);
  // A wrapper notices by itself that data is missing. An image's tables do not, if the copy has set the length first.
  if (wrappers.length === 0 && context.source.download?.ageMs !== undefined) await lookAgain(context, QUIET_MS);
}

/** Called before an error ends the import for good. @throws SourceError SOURCE_CHANGED in its place */
export async function confirmDamaged(context: Context, error: unknown): Promise<void> {
  const isDamage =
    error instanceof FormatError
      ? error.code !== "FORMAT_UNSUPPORTED"
      : error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
  if (isDamage) await lookAgain(context, STABLE_MS);
}

/** @param quietMs how long after the file's date */
async function lookAgain({ source, signal }: Context, quietMs: number): Promise<void> {
  const { download, isAtomic, capacity } = source;
  if (download === undefined || isAtomic === true || capacity !== undefined) return;
  const { file, ageMs = quietMs, openedMs, usesRanges } = download;
  if (Math.abs(ageMs) >= RECENT_MS || source.size === undefined) return;
  const { client, representation } = file;
  trace(`checking whether ${source.name} is still being written`);
  const waitMs = quietMs - Math.max(0, ageMs) - (client.clock.now() - openedMs);
  if (waitMs > 0) await pause(waitMs, client.clock, signal);
  const location = file.location.copy();
  const request = { headers: { Range: "bytes=0-0" }, statuses: RANGE_STATUSES, isBulk: true, signal };
  const response = await client.get(location, { ...request, policy: "optional" }).catch((error: unknown) => {
    // A link may be good for one request only.
    if (error instanceof SourceError) return undefined;
    throw error;
  });
  response?.body.close();
  if (response === undefined || location.resource !== file.location.resource) return;
  // A copy may set the length first. Validators count only where ranges rely on them: scripts make up new ones.
  if (!showsChange(response, representation, file.startedMs, !usesRanges)) return;
  file.wasSeenChanged = true;
  throw changed(location, "it is still being written");
}
