/**
 * Remembers how a URL's path and query were spelled. The URL parser escapes characters such as `'` and `{`, which
 * breaks a signature over the original text.
 */
import { withoutAuth } from "../../network/basic-auth.ts";

const spellings = new WeakMap<URL, string>();

/** Captures a URL's path and query, skipping any scheme and authority. */
const PARTS = /^(?:(?:[a-z][a-z\d+.-]*:)?\/\/[^/?#\\]+)?([^?#]*)(\?[^#]*)?/i;

/**
 * Matches an absolute path without backslashes or `.` and `..` segments. The URL parser changes such a path only by
 * escaping characters, so it is safe to send as written.
 */
const PLAIN_PATH = /^(?:\/(?!\.\.?(?:\/|$))[^/\\]*)+$/;

/**
 * Returns a copy of `parsed` without user info and fragment, and remembers how `text` wrote its path and query.
 * @param text the URL that `parsed` was made from; it may be relative
 */
export function spelledAs(parsed: URL, text: string): URL {
  const url = withoutAuth(parsed);
  // The parser drops tabs, line breaks, surrounding spaces and extra leading slashes. Text that has them cannot be sent
  // as written, so the parsed form is used.
  if (/[\t\n\r]|^[\0- ]|[\0- ]$|^\/\/\//.test(text)) return url;
  const [, path = "", query] = PARTS.exec(text) ?? [];
  const target = `${PLAIN_PATH.test(path) ? path : url.pathname}${query ?? url.search}`;
  const sendable = target.toWellFormed().replace(/[^\x21-\x7e]+/g, encodeURIComponent);
  if (sendable !== `${url.pathname}${url.search}`) spellings.set(url, sendable);
  return url;
}

/** The path and query for the HTTP request line, as originally written if that spelling was remembered. */
export function requestTarget(url: URL): string {
  return spellings.get(url) ?? `${url.pathname}${url.search}`;
}

export function hasOwnSpelling(url: URL): boolean {
  return spellings.has(url);
}

/** From now on the URL is sent as the parser escapes it. */
export function forgetSpelling(url: URL): void {
  spellings.delete(url);
}
