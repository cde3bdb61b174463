/**
 * Requests a recently modified file again, to see whether it is still being written on the server.
 */
import { isSlowDown } from "../../http/timing/retry-delay.ts";
import { SourceError } from "../../errors.ts";
import type { HttpClient, HttpResponse } from "../../http/http-client.ts";
import type { SourceLocation } from "../../http/request/source-location.ts";
import { sleep } from "../../http/timing/clock.ts";
import { trace } from "../../system/trace.ts";
import { changed, RANGE_STATUSES, showsChange } from "../../download/continuation.ts";
import type { Download } from "../../download/download.ts";

/** A file that was last modified at least this long ago counts as complete. */
export const RECENT_MS = 60_000;

/** A wait longer than this is shown in the progress display. */
const SILENT_MS = 5000;

interface Comparison {
  /** Called if the file has changed on the server. If it returns true, the change is ignored. */
  readonly isSame?: () => Promise<boolean>;
  /**
   * Whether a different validator counts as a change, and not only a different size. By default it counts only if range
   * requests were used, because server-side scripts may make up a new validator for each response.
   */
  readonly trustsValidator?: boolean;
}

/**
 * Checks that a recently modified file has not changed again.
 * @param quietMs how long after the file's modification time the check is made
 * @throws SourceError SOURCE_CHANGED
 */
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
  if (waitMs > 0) await sleep(waitMs, client.clock, signal);
  if (outage !== undefined) outage.waitingFor = undefined;
  const location = file.location.copy();
  const response = await requestFirstByte(client, location, signal);
  if (response === undefined || location.resource !== file.location.resource) return;
  // A program that is copying the file to the server may set its final length first. An unchanged size therefore proves
  // nothing, and a trusted ETag or date is compared too.
  if (!showsChange(response, representation, file.startedMs, !trustsValidator)) return;
  if ((await isSame?.()) === true) return;
  file.wasSeenChanged = true;
  throw changed(location, "it is still being written");
}

/**
 * Requests the file's first byte to get its current headers. Waits and retries if the server is limiting requests (429
 * or 503).
 * @returns undefined if the request fails, which is no error because the URL may be single-use
 */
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
    if (repeats || !isSlowDown(error) || !client.waitsFor(error)) return undefined;
    await client.wait(1, error, signal);
    return await requestFirstByte(client, location, signal, true);
  }
}
