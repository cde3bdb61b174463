/**
 * Logs requests and responses for --verbose. Any header may hold a secret, so only `SHOWN_HEADERS` are logged.
 */
import { trace } from "../system/trace.ts";
import { plainText, redactRedirect, redactUrl } from "../network/redact.ts";
import type { SourceLocation } from "./request/source-location.ts";
import type { ResponseHeaders } from "./response/representation.ts";

const SHOWN_HEADERS = ["Content-Length", "Content-Range", "Accept-Ranges", "ETag", "Last-Modified", "Retry-After"];

let lastNumber = 0;

/** @returns the request's number, which matches it to its response in the log when requests overlap */
export function traceRequest(
  { method, headers }: { readonly method: string; readonly headers?: Readonly<Record<string, string>> },
  { isSecret, name, current, isPinned }: SourceLocation,
  proxy: URL | undefined,
): number {
  const range = headers?.["Range"] === undefined ? "" : `; Range: ${headers["Range"]}`;
  const by = proxy === undefined ? "" : ` through the proxy ${proxy.host}`;
  trace(
    `#${++lastNumber} > ${method} ${isSecret ? name : (isPinned ? redactRedirect : shownUrl)(current)}${by}${range}`,
  );
  return lastNumber;
}

export function traceResponse(number: number, status: number, headers: ResponseHeaders): void {
  const shown = SHOWN_HEADERS.filter((name) => headers.get(name.toLowerCase()) !== null);
  trace(
    `#${number} < ${status}${shown.map((name) => `; ${name}: ${plainText(headers.get(name.toLowerCase()) ?? "")}`).join("")}`,
  );
}

/** Like `redactUrl`, but also hides `name=value` parts of the path, such as `;jsessionid=…` and CDN tokens. */
function shownUrl(url: URL): string {
  return plainText(redactUrl(url).replaceAll(/=[^/]*/g, "=…"));
}
