/**
 * Notices a file that is still being copied to its server. Each response for it is complete, so only a later one tells.
 */
import { FormatError } from "../../formats/errors.ts";
import { changed, RANGE_STATUSES, showsChange } from "../download/continuation.ts";
import { SourceError } from "../errors.ts";
import type { HttpClient, HttpResponse } from "../http/http-client.ts";
import type { SourceLocation } from "../http/request/source-location.ts";
import { pause, systemClock } from "../http/timing/clock.ts";
import type { Source } from "../sources/source.ts";
import { trace } from "../system/trace.ts";
import { reopenWhenStable, STABLE_MS } from "../sources/reopen-when-stable.ts";
import { givesSameDisk } from "./same-disk.ts";
import type { Before, Context } from "./state.ts";

/** An older file counts as complete. */
const RECENT_MS = 60_000;

/** How long a file must have been left alone if nothing suggests that it is short. Dates have whole seconds. */
const QUIET_MS = 2000;

/** Called before the commit. @throws SourceError SOURCE_CHANGED */
export async function confirmComplete(context: Context, state: Before<"Complete">): Promise<void> {
  const { source, options, signal, inputs } = context;
  const { wrappers, warnings } = state.input.unwrapped;
  if (options.checksum !== undefined) return;
  // A wrapper's checksum shows that data is missing. A tar or an image's tables do not, if the copy has set the length first.
  const isChecksummed = wrappers.some((wrapper) => wrapper !== "tar");
  if (options.strict && !isChecksummed) await untilQuiet(source, signal);
  await source.locks?.warnOfChanges(async () => {
    // A copy that has set the length first and is writing zeros gives the same disk too, but its date keeps changing.
    const started = systemClock.now();
    if (!(await givesSameDisk(context, state, source))) return false;
    await pause(Math.max(0, started + STABLE_MS - systemClock.now()), systemClock, signal);
    return true;
  });
  if (options.hasChanged === true) return await lookAgain(context, RECENT_MS);
  if (warnings.some(({ code }) => code === "RAW_SHORTER_THAN_LAYOUT")) return await lookAgain(context, STABLE_MS);
  if (isChecksummed || source.download?.ageMs === undefined) return;
  await lookAgain(context, QUIET_MS, async () => {
    // Unless strict mode makes it wait, a restart costs no more than this.
    if (!options.strict || source.reopen === undefined) return false;
    return await givesSameDisk(
      context,
      state,
      inputs.use(await reopenWhenStable(source.reopen.bind(source), source, signal)),
    );
  });
}

/** For an archive that several runs have shared, and that is not read again. @throws SourceError SOURCE_CHANGED */
export async function confirmUnchanged(source: Source, signal: AbortSignal, strict: boolean): Promise<void> {
  if (strict) await untilQuiet(source, signal);
  await source.locks?.warnOfChanges(() => Promise.resolve(false));
  if (source.download?.ageMs === undefined) return;
  // Its validator counts as it does when one disk is read from it.
  source.download.usesRanges ||= source.download.prefersRanges;
  await lookAgain({ source, signal }, QUIET_MS);
}

/** A conversion of a new local file may fit between two writes of a slow copy. */
async function untilQuiet({ locks }: Source, signal: AbortSignal): Promise<void> {
  const waitMs = QUIET_MS - Math.max(0, locks?.ageMs ?? Infinity);
  if (waitMs > 0) await pause(waitMs, systemClock, signal);
}

/** Called before an error ends the import for good. @throws SourceError SOURCE_CHANGED in its place */
export async function confirmDamaged(context: Context, error: unknown): Promise<void> {
  const isDamage =
    error instanceof FormatError
      ? error.code !== "FORMAT_UNSUPPORTED"
      : error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
  if (isDamage) await lookAgain(context, STABLE_MS);
}

/**
 * @param quietMs how long after the file's date
 * @param isSame asked if the file has changed
 */
async function lookAgain(
  { source, signal }: Pick<Context, "source" | "signal">,
  quietMs: number,
  isSame?: () => Promise<boolean>,
): Promise<void> {
  const { download, isAtomic, capacity } = source;
  if (download === undefined || isAtomic === true || capacity !== undefined) return;
  const { file, ageMs = quietMs, openedMs, usesRanges } = download;
  if (Math.abs(ageMs) >= RECENT_MS || source.size === undefined) return;
  const { client, representation } = file;
  trace(`checking whether ${source.name} is still being written`);
  const waitMs = quietMs - Math.max(0, ageMs) - (client.clock.now() - openedMs);
  const { outage } = client.options;
  if (outage !== undefined && waitMs > STABLE_MS) outage.waitingFor = "the source to stop changing";
  if (waitMs > 0) await pause(waitMs, client.clock, signal);
  if (outage !== undefined) outage.waitingFor = undefined;
  const location = file.location.copy();
  const response = await requestFirstByte(client, location, signal);
  if (response === undefined || location.resource !== file.location.resource) return;
  // A copy may set the length first. Validators count only where ranges rely on them: scripts make up new ones.
  if (!showsChange(response, representation, file.startedMs, !usesRanges)) return;
  if ((await isSame?.()) === true) return;
  file.wasSeenChanged = true;
  throw changed(location, "it is still being written");
}

/** @returns undefined if it fails: a link may be good for one request only. A request limit is waited out. */
async function requestFirstByte(
  client: HttpClient,
  location: SourceLocation,
  signal: AbortSignal,
  repeats = false,
): Promise<HttpResponse | undefined> {
  const request = { headers: { Range: "bytes=0-0" }, statuses: RANGE_STATUSES, isBulk: true, signal, repeats };
  try {
    const response = await client.get(location, { ...request, policy: "optional" });
    response.body.close();
    return response;
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    const { status, retryAfterMs } = error.context;
    if (repeats || (status !== 429 && status !== 503)) return undefined;
    await client.wait(1, retryAfterMs, signal);
    return await requestFirstByte(client, location, signal, true);
  }
}
