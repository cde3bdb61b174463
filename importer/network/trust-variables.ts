/**
 * The environment variables that name more CA certificates. This module loads no TLS code, so that local sources can
 * import it.
 */
import type { TrustSettings } from "./tls-trust.ts";

const FILE_VARIABLES = ["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "CURL_CA_BUNDLE"];

/** Adds the variables' files and directories to `trust`. As in OpenSSL and Go, `SSL_CERT_DIR` is a list. */
export function withTrustVariables(
  trust: TrustSettings,
  env: Readonly<Record<string, string | undefined>>,
): TrustSettings {
  const files = new Set([...(trust.files ?? []), ...FILE_VARIABLES.flatMap((variable) => env[variable] || [])]);
  const sharedFolders = (env["SSL_CERT_DIR"] ?? "").split(":").filter((folder) => folder !== "");
  return { ...trust, files: [...files], sharedFolders };
}
