/**
 * Computes retry delays: exponential backoff, half of it random jitter, so that importers that lost the same server do
 * not all return at once. Retry-After (RFC 9110 10.2.3) is honoured in full.
 */
import type { SourceError } from "../../errors.ts";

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
/** A longer Retry-After counts as a year, so that its end is a valid date. */
const MAX_RETRY_AFTER_MS = 365 * 86_400_000;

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
  return Math.max(ownMs, retryAfterMs ?? 0);
}

/** Whether the server asks for fewer requests. */
export function isSlowDown({ context }: SourceError): boolean {
  return context.status === 429 || context.status === 503;
}

/** Accepts seconds or a date. Returns undefined if the header is missing or invalid. */
export function parseRetryAfter(header: string | null, nowMs: number): number | undefined {
  if (header === null) return undefined;
  const ms = /^\d+$/.test(header.trim()) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return Number.isNaN(ms) ? undefined : Math.min(MAX_RETRY_AFTER_MS, Math.max(0, ms));
}
