/**
 * The HTTP settings that only a worker has: CDI's variables for proxies, CAs, logins and headers.
 */
import fs from "node:fs";
import type { WorkerConfig } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import type { TrustSettings } from "../../network/tls-trust.ts";
import type { Credentials } from "../../http/request/authorization.ts";
import type { HttpOptions } from "../../http/http-options.ts";

/** CDI's user agent, because server and proxy rules match on it. */
const WORKER_USER_AGENT = "cdi-golang-importer";

/** What a worker knows beyond the library's options. */
export interface WorkerConnection extends Pick<
  HttpOptions,
  "proxies" | "userAgent" | "tunnelUserAgent" | "auth" | "headers" | "allowsDowngrade" | "firstLength"
> {
  readonly trust: Pick<TrustSettings, "files" | "folders">;
}

/** @throws UsageError if the configured certificate directory does not exist */
export function connectionOf(config: WorkerConfig): WorkerConnection {
  return {
    trust: trustOf(config),
    proxies: config.proxies,
    userAgent: WORKER_USER_AGENT,
    auth: basicAuth(config),
    headers: config.extraHeaders.map(({ name, value }) => [name, value] as const),
    // A redirect from HTTPS to plain HTTP is allowed only if a checksum verifies the data.
    allowsDowngrade: config.options.checksum !== undefined,
  };
}

/** @param given what the library has made of its options */
export function withConnection(given: HttpOptions, own: WorkerConnection): HttpOptions {
  const { trust, headers } = given;
  const isGiven = ([name]: readonly string[]): boolean =>
    headers.some(([one]) => one.toLowerCase() === name?.toLowerCase());
  return {
    ...given,
    ...own,
    trust: {
      ...trust,
      files: [...(own.trust.files ?? []), ...(trust.files ?? [])],
      folders: [...own.trust.folders, ...trust.folders],
    },
    auth: own.auth ?? given.auth,
    headers: [...own.headers.filter((header) => !isGiven(header)), ...headers],
    allowsDowngrade: own.allowsDowngrade || given.allowsDowngrade,
  };
}

/** Returns undefined unless both a user name and a password are set. */
function basicAuth({ accessKey, secretKey }: WorkerConfig): Credentials | undefined {
  if (accessKey === undefined || secretKey === undefined) return undefined;
  return { kind: "basic", user: accessKey, password: secretKey };
}

/** The proxy's certificate directory is optional: it is mounted only if there are certificates. */
function trustOf(config: WorkerConfig): WorkerConnection["trust"] {
  const { certDir, proxyCertDir, options } = config;
  if (certDir !== undefined && options.insecure !== true && !fs.existsSync(certDir)) {
    throw new UsageError(`the certificate directory ${certDir} does not exist`, {
      remedy: "Mount it, or unset IMPORTER_CERT_DIR.",
    });
  }
  const own = ownCertificates(config);
  return { ...own, folders: [...(fs.existsSync(proxyCertDir) ? [proxyCertDir] : []), ...own.folders] };
}

/** Like --cacert, IMPORTER_CERT_DIR may name one file. */
export function ownCertificates({ certDir }: WorkerConfig): Pick<TrustSettings, "files" | "folders"> {
  if (certDir === undefined) return { folders: [] };
  return fs.existsSync(certDir) && fs.statSync(certDir).isFile()
    ? { files: [certDir], folders: [] }
    : { folders: [certDir] };
}
