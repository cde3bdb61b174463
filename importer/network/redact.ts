/**
 * Redacts URLs and request errors down to scheme, host, port and path.
 *
 * User info, query strings and headers often contain secrets, so none of them may reach a message, context or cause.
 * Errors of `node-fetch` contain the whole URL and are never passed on unchanged.
 */
import { parseUrl } from "../../formats/helpers/url.ts";
import { isError } from "../../formats/errors.ts";

/** Text from a server or library is cut to this length before it appears in a message. */
const MAX_TEXT_LENGTH = 400;

/** A path's parameters, such as `;jsessionid=…`. */
const PARAMETERS = /;[^/=]*=[^/]*/g;

/** Returns `scheme://host:port/path`. An invalid URL is hidden entirely, since any part could be a password. */
export function redactUrl(url: string | URL): string {
  const parsed = typeof url === "string" ? parseUrl(url) : url;
  return parsed === null
    ? "an invalid URL"
    : `${parsed.protocol}//${parsed.host}${parsed.pathname.replaceAll(PARAMETERS, "")}`;
}

/** Reduces a redirect target to its origin, because any part of a path that a server chose may be a signature. */
export function redactRedirect(url: URL): string {
  return `${url.origin}/…`;
}

/** Reduces text from a server or library to one line of bounded length. */
export function plainText(text: string): string {
  // eslint-disable-next-line no-control-regex -- control characters are what it is about
  return text.replaceAll(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]+/g, " ").slice(0, MAX_TEXT_LENGTH);
}

/**
 * In an error message of `node-fetch`, this text separates the URL from the reason. URLs contain no spaces, so the
 * first match cannot be part of the URL.
 */
const REASON = ", reason: ";

/** A socket error. It contains no URL, so its message is safe to show. */
export class SocketError extends Error {
  readonly code: string | undefined;

  constructor(message: string, code: string | undefined) {
    super(message);
    this.code = code;
  }
}

/** The system's reason for a failed request, without the URL. */
export function reasonOf(error: unknown): string {
  if (!isError(error)) return "unknown";
  const start = error.message.indexOf(REASON);
  const code = codeOf(error) ?? "unknown";
  // Keep only node-fetch's reason or a socket error's message. Any other text may contain secrets.
  const text = start === -1 ? systemText(error, code) : error.message.slice(start + REASON.length);
  return text === "" ? code : plainText(text);
}

/** The system's or library's error code, such as `ECONNREFUSED` or `CERT_HAS_EXPIRED`. */
export function codeOf(error: unknown): string | undefined {
  if (!isError(error) || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

function systemText(error: Error, code: string): string {
  return "syscall" in error || error instanceof SocketError || error.message === "aborted" ? error.message : code;
}
