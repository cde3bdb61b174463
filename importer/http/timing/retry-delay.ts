/**
 * Computes retry delays: exponential backoff, half of it random jitter, so that importers that lost the same server do
 * not all return at once. Retry-After (RFC 9110 10.2.3) is honoured up to a limit.
 */

/** The limit on attempts per request, and on consecutive connections without progress. */
export const MAX_ATTEMPTS = 6;

/**
 * A connection must deliver this many bytes to count as progress. Otherwise a server that drops every connection after
 * a few bytes would be retried forever.
 */
export const WORTHWHILE_LENGTH = 64 * 1024;

interface Backoff {
  readonly firstMs: number;
  readonly factor: number;
  readonly maxMs: number;
}

const RETRY_BACKOFF: Backoff = { firstMs: 250, factor: 2, maxMs: 10_000 };
/** Caps Retry-After, which a hostile server could set to a year. */
const MAX_RETRY_AFTER_MS = 60_000;

/** Exponential backoff, without jitter. @param failures how many there have been, starting at 1 */
export function backoffMs({ firstMs, factor, maxMs }: Backoff, failures: number): number {
  return Math.min(maxMs, firstMs * factor ** (failures - 1));
}

/**
 * @param attempt the number of attempts so far, starting at 1
 * @param random in [0, 1)
 * @param retryAfterMs the server's Retry-After
 */
export function retryDelayMs(attempt: number, random: number, retryAfterMs: number | undefined): number {
  const full = backoffMs(RETRY_BACKOFF, attempt);
  const ownMs = Math.round(full / 2 + (full / 2) * random);
  return Math.max(ownMs, Math.min(MAX_RETRY_AFTER_MS, retryAfterMs ?? 0));
}

/** Accepts seconds or a date. Returns undefined if the header is missing or invalid. */
export function parseRetryAfter(header: string | null, nowMs: number): number | undefined {
  if (header === null) return undefined;
  if (/^\d{1,9}$/.test(header.trim())) return Number(header) * 1000;
  const date = Date.parse(header);
  return Number.isNaN(date) ? undefined : Math.max(0, date - nowMs);
}
