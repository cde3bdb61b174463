/**
 * Translates the worker's configuration into HTTP client options, and checks that the certificate directories exist.
 */
import fs from "node:fs";
import type { WorkerConfig } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import type { Credentials } from "../../http/request/authorization.ts";
import { defaultHttpOptions } from "../../http/http-options.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { outagePolicy } from "../../http/timing/outage.ts";

/** CDI's user agent, because server and proxy rules match on it. */
const WORKER_USER_AGENT = "cdi-golang-importer";

/** @throws UsageError if the configured certificate directory does not exist */
export function connectionOf(config: WorkerConfig): HttpOptions {
  return {
    ...defaultHttpOptions,
    trust: { folders: certificateFolders(config), insecure: config.insecureTls },
    proxies: { http: config.proxy.http, https: config.proxy.https, except: config.proxy.none ?? "" },
    userAgent: WORKER_USER_AGENT,
    auth: basicAuth(config),
    headers: config.extraHeaders.map(({ name, value }) => [name, value] as const),
    stallMs: config.stallMs,
    outage: outagePolicy(config.outageSeconds),
    // A redirect from HTTPS to plain HTTP is allowed only if a checksum verifies the data.
    allowsDowngrade: config.checksum !== undefined,
  };
}

/** Returns undefined unless both a user name and a password are set. */
function basicAuth({ accessKey, secretKey }: WorkerConfig): Credentials | undefined {
  if (accessKey === undefined || secretKey === undefined) return undefined;
  return { kind: "basic", user: accessKey, password: secretKey };
}

/** The proxy's certificate directory is optional: it is mounted only if there are certificates. */
function certificateFolders({ certDir, proxyCertDir, insecureTls }: WorkerConfig): readonly string[] {
  if (certDir !== undefined && !insecureTls && !fs.existsSync(certDir)) {
    throw new UsageError(`the certificate directory ${certDir} does not exist`, {
      remedy: "Mount it, or unset IMPORTER_CERT_DIR.",
    });
  }
  const own = certDir === undefined ? [] : [certDir];
  return fs.existsSync(proxyCertDir) ? [proxyCertDir, ...own] : own;
}
