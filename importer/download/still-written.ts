/**
 * Asks a server again for a new file, to see whether it is still being written.
 */
import { SourceError } from "../errors.ts";
import type { HttpClient, HttpResponse } from "../http/http-client.ts";
import type { SourceLocation } from "../http/request/source-location.ts";
import { pause } from "../http/timing/clock.ts";
import { trace } from "../system/trace.ts";
import { changed, RANGE_STATUSES, showsChange } from "./continuation.ts";
import type { Download } from "./download.ts";

/** An older file counts as complete. */
export const RECENT_MS = 60_000;

/** A longer wait is shown in the progress. */
const SILENT_MS = 5000;

interface Comparison {
  /** Asked if the file has changed. */
  readonly isSame?: () => Promise<boolean>;
  /** By default only where ranges rely on the validator, since scripts make up new ones. */
  readonly trustsValidator?: boolean;
}

/** @param quietMs how long after the file's date to look @throws SourceError SOURCE_CHANGED */
export async function confirmStill(
  { file, ageMs, openedMs, usesRanges, isAtomic, size }: Download,
  quietMs: number,
  signal: AbortSignal,
  { isSame, trustsValidator = usesRanges }: Comparison = {},
): Promise<void> {
  const { client, representation } = file;
  const age = ageMs ?? quietMs;
  if (isAtomic || Math.abs(age) >= RECENT_MS || size === undefined) return;
  trace(`checking whether ${file.location.name} is still being written`);
  const waitMs = quietMs - Math.max(0, age) - (client.clock.now() - openedMs);
  const { outage } = client.options;
  if (outage !== undefined && waitMs > SILENT_MS) outage.waitingFor = "the source to stop changing";
  if (waitMs > 0) await pause(waitMs, client.clock, signal);
  if (outage !== undefined) outage.waitingFor = undefined;
  const location = file.location.copy();
  const response = await requestFirstByte(client, location, signal);
  if (response === undefined || location.resource !== file.location.resource) return;
  // A copy may set the length first, so the size alone does not tell.
  if (!showsChange(response, representation, file.startedMs, !trustsValidator)) return;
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
