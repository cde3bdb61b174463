/**
 * HTTP settings from the options of a call and the environment.
 */
import fs from "node:fs";
import { parseUrl } from "../../formats/helpers/url.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import type { Environment } from "../contract/config.ts";
import { UsageError } from "../errors.ts";
import type { Credentials } from "../http/request/authorization.ts";
import { defaultHttpOptions, type HttpOptions } from "../http/http-options.ts";
import { outagePolicy } from "../http/timing/outage.ts";
import { proxySettings } from "../network/proxies.ts";
import { authOf } from "../network/basic-auth.ts";
import { RateLimit } from "../http/timing/rate-limit.ts";
import type { TrustSettings } from "../network/tls-trust.ts";
import { findNetrc, netrcAuth } from "./netrc.ts";
import type { CommonOptions } from "./types.ts";
import { readClientCertificate } from "./client-certificate.ts";
import { isError } from "../../formats/errors.ts";
import type { Warnings } from "../warnings.ts";

/** @throws UsageError for a certificate path that does not exist */
export function httpOptionsOf(options: CommonOptions, env: Environment): HttpOptions {
  const { headers = [], stallTimeout, limitRate } = options;
  return {
    ...defaultHttpOptions,
    trust: trustSettings(options),
    clientCertificate: readClientCertificate(options),
    proxies: proxySettings(env),
    headers: Symbol.iterator in headers ? headers : Object.entries(headers),
    stallMs: stallTimeout === undefined ? defaultHttpOptions.stallMs : stallTimeout * 1000,
    maxConnections: options.connections,
    outage: outagePolicy(options.outageTimeout),
    rateLimit: limitRate === undefined ? undefined : new RateLimit(limitRate),
  };
}

/** @throws UsageError if a given file or directory contains no certificate */
export async function checkCertificates({ files = [], folders, insecure }: TrustSettings): Promise<void> {
  if (insecure || files.length + folders.length === 0) return;
  const { readOwnCertificates } = await import("../network/tls-trust.ts");
  for (const entry of [...files, ...folders]) {
    const { certificates, warnings } = readOwnCertificates(
      files.includes(entry) ? { files: [entry], folders: [] } : { folders: [entry] },
    );
    if (certificates.length > 0) continue;
    throw new UsageError(advise`${OPTION.cacert} ${entry} has no usable certificate`, {
      remedy: "It must hold certificates in PEM or DER format. PEM in UTF-16 needs a byte order mark.",
      context: { warnings },
    });
  }
}

function trustSettings({ cacert = [], insecure }: CommonOptions): TrustSettings {
  const files: string[] = [];
  const folders: string[] = [];
  for (const entry of [cacert].flat()) {
    const stat = fs.statSync(entry, { throwIfNoEntry: false });
    if (stat === undefined) throw new UsageError(advise`${OPTION.cacert} ${entry} does not exist`);
    (stat.isDirectory() ? folders : files).push(entry);
  }
  return { files, folders, insecure: insecure === true };
}

/**
 * Looks up the netrc credentials for an http(s) or vi:// URL. Registries and clouds have their own credential files.
 */
export function netrcCredentials(
  name: string,
  netrcFile: string | undefined,
  env: Environment,
  warnings: Warnings,
): Credentials | undefined {
  const url = parseUrl(name);
  const netrc = url === null ? undefined : findNetrc(netrcFile, env);
  if (url === null || netrc === undefined) return undefined;
  try {
    const auth = netrcAuth(netrc.text, url.hostname, authOf(url)?.user || undefined);
    if (auth === undefined) return undefined;
    const message = `the passwords in ${netrc.file} are readable by other users; run chmod 600 on it`;
    if (netrc.isOpenToOthers) warnings.add({ code: "NETRC_OPEN", message });
    return { kind: "basic", ...auth };
  } catch (error) {
    const message = `${netrc.file} is not a valid netrc file: ${isError(error) ? error.message : String(error)}`;
    if (netrcFile !== undefined) throw new UsageError(message);
    warnings.add({ code: "NETRC_DAMAGED", message });
    return undefined;
  }
}
