/**
 * Parses `nbd://HOST[:PORT][/EXPORT]` and `nbd+unix:///[EXPORT]?socket=PATH`, and their forms with TLS, `nbds` and `nbds+unix`.
 * <https://github.com/NetworkBlockDevice/nbd/blob/master/doc/uri.md>
 */
import { UsageError } from "../../errors.ts";
import { plainText } from "../../network/redact.ts";

export type NbdServer = { readonly path: string } | { readonly host: string; readonly port: number };

export interface NbdUri {
  /** Safe to show. */
  readonly name: string;
  readonly server: NbdServer;
  readonly exportName: string;
  /** The name that the server's certificate must have. Undefined if the connection is not encrypted. */
  readonly tlsHost: string | undefined;
}

const DEFAULT_PORT = 10_809;

/** The protocol's limit on strings, in bytes. */
const MAX_EXPORT_NAME_LENGTH = 4096;

/**
 * The URI is split by hand, because the URL class would remove `..` from an export name, and read `+` in a socket's
 * path as a space.
 */
const URI = /^([^:]+):\/\/([^/?#]*)([^?#]*)(?:\?([^#]*))?$/;

/** @throws UsageError */
export function parseNbdUri(uri: string): NbdUri {
  const [, given, authority = "", path = "", query = ""] = URI.exec(uri) ?? [];
  const scheme = given?.toLowerCase();
  if (scheme === undefined)
    throw invalid(uri.includes("#") ? "a # must be written as %23" : "its scheme is not followed by //");
  const [isEncrypted, isUnix] = [scheme.startsWith("nbds"), scheme.endsWith("+unix")];
  const known = [...(isUnix ? ["socket"] : []), ...(isEncrypted ? ["tls-hostname"] : [])];
  const parameters = parametersOf(query, scheme, known);
  const tlsHostOr = (host: string): string | undefined =>
    isEncrypted ? (parameters.get("tls-hostname") ?? host) : undefined;
  const exportName = decoded(path.slice(1));
  if (exportName.includes("\0") || Buffer.byteLength(exportName) > MAX_EXPORT_NAME_LENGTH)
    throw invalid(`the export name contains NUL or exceeds ${MAX_EXPORT_NAME_LENGTH} bytes`);
  if (isUnix) {
    const socket = parameters.get("socket");
    if (socket === undefined || authority !== "")
      throw invalid(`${scheme} takes no host, and needs the parameter "socket"`);
    return { name: plainText(uri), server: { path: socket }, exportName, tlsHost: tlsHostOr("localhost") };
  }
  const url = URL.parse(`nbd://${authority || "localhost"}`);
  if (url === null) throw invalid("its host or port is malformed");
  const server = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || DEFAULT_PORT) };
  return { name: plainText(`${scheme}://${url.host}${path}`), server, exportName, tlsHost: tlsHostOr(server.host) };
}

function parametersOf(query: string, scheme: string, known: readonly string[]): ReadonlyMap<string, string> {
  const parameters = new Map<string, string>();
  for (const pair of query === "" ? [] : query.split("&")) {
    const [, name = "", value = ""] = /^([^=]+)=(.+)$/s.exec(pair) ?? [];
    if (!known.includes(name) || parameters.has(name))
      throw invalid(`${scheme}:// takes ${known.length === 0 ? "no parameters" : `only ${known.join(" and ")}`}`);
    parameters.set(name, decoded(value));
  }
  return parameters;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid("its percent-encoding is not valid UTF-8");
  }
}

function invalid(reason: string): UsageError {
  return new UsageError(`the NBD URI is invalid: ${reason}`, {
    remedy: "Write nbd://HOST:PORT/EXPORT or nbd+unix:///EXPORT?socket=PATH, with nbds for TLS.",
  });
}
