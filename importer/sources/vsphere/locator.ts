/**
 * Parses ovftool's locators: `vi://[USER[:PASSWORD]@]HOST[:PORT]/PATH`, and `vi://HOST/?uuid=UUID`.
 *
 * The path is not parsed as that of a URL, because `?`, `#` and `..` are valid in the name of a VM.
 */
import { isUtf8 } from "node:buffer";
import { UsageError } from "../../errors.ts";
import { authOf } from "../../http/basic-auth.ts";
import type { BasicAuth } from "../../http/basic-auth.ts";

/** `path` has the names as the vSphere client shows them. */
export type VmAddress = { readonly uuid: string } | { readonly path: readonly string[] };

export interface Locator {
  /** `https://host/sdk` */
  readonly url: URL;
  readonly vm: VmAddress;
  /** From the user info; the password may be empty. */
  readonly auth: BasicAuth | undefined;
}

/** @throws UsageError, which does not quote the text: any part of an invalid one could be a password */
export function parseLocator(text: string): Locator {
  const [, authority = "", rest = ""] = /^vi:\/\/([^/]*)(.*)$/is.exec(text) ?? [];
  const server = /[?#\\]/.test(authority) ? null : URL.parse(`https://${authority}`);
  const uuid = /^\/\?uuid=([\w-]+)$/.exec(rest)?.[1];
  const path = rest.split("/").filter((name) => name !== "");
  if (server === null || path.length === 0) {
    throw new UsageError("the vi:// URL is invalid", {
      remedy: "Write vi://VCENTER/DATACENTER/vm/NAME, vi://ESXI/NAME or vi://HOST/?uuid=UUID.",
    });
  }
  const vm = uuid === undefined ? { path: path.map(percentDecoded) } : { uuid };
  return { url: new URL("/sdk", server.origin), vm, auth: authOf(server) };
}

/** A percent sign outside a valid escape stays. */
function percentDecoded(name: string): string {
  return name.replaceAll(/(?:%[0-9a-f]{2})+/gi, (escapes) => {
    const bytes = Buffer.from(escapes.replaceAll("%", ""), "hex");
    return isUtf8(bytes) ? bytes.toString() : escapes;
  });
}

/**
 * Takes the login from the first place that has a password for the user: the URL, govc's variables, or netrc.
 * @throws UsageError if there is none
 */
export function chooseLogin(
  { url, auth }: Locator,
  env: Readonly<Record<string, string | undefined>>,
  netrc: BasicAuth | undefined,
): BasicAuth {
  const named = auth?.user || env["GOVC_USERNAME"] || undefined;
  const govc = { user: env["GOVC_USERNAME"] || (named ?? ""), password: env["GOVC_PASSWORD"] ?? "" };
  // Another user's password would count as a failed login.
  const login = [auth, govc, netrc].find((one) => one?.user && one.password && one.user === (named ?? one.user));
  if (login !== undefined) return login;
  throw new UsageError(`no user name and password for ${url.host}`, {
    remedy: `Set GOVC_USERNAME and GOVC_PASSWORD, or add the machine ${url.hostname} to ~/.netrc.`,
  });
}
