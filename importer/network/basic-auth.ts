/**
 * Basic authentication (RFC 7617, UTF-8), from a URL's user info to an Authorization header.
 */
import { decodePercents } from "../../formats/helpers/text.ts";

export interface BasicAuth {
  readonly user: string;
  readonly password: string;
}

/** The credentials in the URL's user info, if any. */
export function authOf(url: URL): BasicAuth | undefined {
  if (url.username === "" && url.password === "") return undefined;
  return { user: decodePercents(url.username), password: decodePercents(url.password) };
}

/** A copy without user info and fragment, which is safe to request and to pass to other packages. */
export function withoutAuth(url: URL): URL {
  const bare = new URL(url);
  bare.username = "";
  bare.password = "";
  bare.hash = "";
  return bare;
}

export function basicHeader(auth: BasicAuth): string {
  return `Basic ${Buffer.from(`${auth.user}:${auth.password}`).toString("base64")}`;
}
