/**
 * Parses `nbd://HOST[:PORT][/EXPORT]` and `nbd+unix:///[EXPORT]?socket=PATH`.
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
  if (scheme.startsWith("nbds")) {
    throw new UsageError("NBD over TLS is not supported", { remedy: "Use a Unix socket or an SSH tunnel." });
  }
  const exportName = decoded(path.slice(1));
  if (exportName.includes("\0") || Buffer.byteLength(exportName) > MAX_EXPORT_NAME_LENGTH)
    throw invalid(`the export name contains NUL or exceeds ${MAX_EXPORT_NAME_LENGTH} bytes`);
  if (scheme === "nbd+unix") {
    const socket = /^socket=([^&]+)$/.exec(query)?.[1];
    if (socket === undefined || authority !== "")
      throw invalid('nbd+unix takes no host, and the one parameter "socket"');
    return { name: plainText(uri), server: { path: decoded(socket) }, exportName };
  }
  if (query !== "") throw invalid("nbd:// takes no parameters");
  const url = URL.parse(`nbd://${authority || "localhost"}`);
  if (url === null) throw invalid("its host or port is malformed");
  const server = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || DEFAULT_PORT) };
  return { name: plainText(`nbd://${url.host}${path}`), server, exportName };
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
    remedy: "Write nbd://HOST:PORT/EXPORT or nbd+unix:///EXPORT?socket=PATH.",
  });
}
