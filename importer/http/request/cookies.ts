/**
 * Stores the cookies that redirect responses set, for the requests that follow (RFC 6265). Cookie paths and lifetimes
 * are ignored, since a jar is used for only one file. Cookies are secrets.
 */
import { isIP } from "node:net";

const MAX_COOKIES = 32;
const MAX_COOKIE_LENGTH = 4096;

interface Cookie {
  readonly pair: string;
  readonly domain: string;
  readonly hasSubdomains: boolean;
  readonly isSecure: boolean;
}

export class CookieJar {
  readonly #cookies = new Map<string, Cookie>();

  /** @param header the Set-Cookie fields of a response from `url`, joined by commas */
  store(url: URL, header: string | null): void {
    // Split only at commas that `name=` follows, because an expiry date contains a comma too.
    for (const text of header?.split(/, (?=[^;,=\s]{1,256}=)/) ?? []) {
      const [pair = "", ...attributes] = text.split(";").map((part) => part.trim());
      const named = attributes.map((part) => /^domain=\.?(.+\..+)/i.exec(part)?.[1]?.toLowerCase()).findLast(Boolean);
      const domain = named ?? url.hostname;
      const isSecure = attributes.some((part) => part.toLowerCase() === "secure");
      const cookie = { pair, domain, hasSubdomains: named !== undefined && isIP(url.hostname) === 0, isSecure };
      const key = `${domain} ${pair.split("=", 1)[0]}`;
      const hasRoom = this.#cookies.has(key) || this.#cookies.size < MAX_COOKIES;
      if (hasRoom && pair.includes("=") && text.length <= MAX_COOKIE_LENGTH && isFor(cookie, url))
        this.#cookies.set(key, cookie);
    }
  }

  /** The value of the Cookie header; empty if there is none. */
  headerFor(url: URL): string {
    const cookies = [...this.#cookies.values()].filter((cookie) => isFor(cookie, url));
    return cookies.map(({ pair }) => pair).join("; ");
  }
}

function isFor({ domain, hasSubdomains, isSecure }: Cookie, { protocol, hostname }: URL): boolean {
  return (
    (!isSecure || protocol === "https:") && (hostname === domain || (hasSubdomains && hostname.endsWith(`.${domain}`)))
  );
}
