/**
 * Trusts a certificate by its thumbprint, for servers that no CA vouches for. If the thumbprint matches, the
 * certificate's host names and validity dates are not checked.
 */
import { createHash } from "node:crypto";
import tls from "node:tls";
import { UsageError } from "../errors.ts";

/** This client's own error code for a certificate that neither a CA nor a thumbprint vouches for. */
export const UNKNOWN_THUMBPRINT = "ERR_TLS_UNKNOWN_THUMBPRINT";

/** The hash algorithm of a thumbprint, by its number of hex digits. */
const ALGORITHMS: Readonly<Record<number, string>> = { 40: "sha1", 64: "sha256" };

/** @returns lower-case hex digits; undefined unless `text` is a SHA-1 or SHA-256 digest, with or without colons */
export function parseThumbprint(text: string): string | undefined {
  const digits = text.trim().replaceAll(":", "").toLowerCase();
  return /^[0-9a-f]+$/.test(digits) && digits.length in ALGORITHMS ? digits : undefined;
}

/** @throws UsageError */
export function requireThumbprint(text: string): string {
  const digits = parseThumbprint(text);
  if (digits !== undefined) return digits;
  throw new UsageError("the thumbprint is not a SHA-1 or SHA-256 digest", { remedy: "Write it as AB:CD:…" });
}

/**
 * Opens a TLS connection that a CA or one of the thumbprints must vouch for.
 * @param thumbprints undefined leaves the check to Node.js
 */
export function connectPinned(
  options: tls.ConnectionOptions,
  thumbprints: readonly string[] | undefined,
): tls.TLSSocket {
  if (thumbprints === undefined) return tls.connect(options);
  const socket = tls.connect({ ...options, rejectUnauthorized: false });
  // Like Node.js's own check, this destroys the socket within the handshake's callback, before any queued byte is sent.
  return socket.prependOnceListener("secureConnect", () => {
    const certificate = socket.getPeerX509Certificate();
    const matches = (digits: string): boolean =>
      certificate !== undefined &&
      createHash(ALGORITHMS[digits.length] ?? "sha256")
        .update(certificate.raw)
        .digest("hex") === digits;
    if (socket.authorized || thumbprints.some(matches)) return;
    const message =
      `the certificate is not signed by a trusted CA (${String(socket.authorizationError)}), and its thumbprint ` +
      `${certificate?.fingerprint256 ?? "(none)"} is ${thumbprints.length === 0 ? "unknown" : "not the expected one"}`;
    socket.destroy(Object.assign(new Error(message), { code: UNKNOWN_THUMBPRINT }));
  });
}
