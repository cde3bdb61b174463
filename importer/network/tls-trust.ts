/**
 * TLS trust: the system's certificate authorities, plus those in the given files and directories.
 *
 * In a directory every regular file is read, and links are followed. Dot files are skipped, because a ConfigMap mount
 * keeps its own directories there. A file is PEM with any number of certificates, or DER with one.
 */
import { X509Certificate } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import tls from "node:tls";
import { decodeText } from "../../formats/helpers/text.ts";
import { isError } from "../../formats/errors.ts";
import { isReadable } from "../system/is-readable.ts";

/** A TLS client certificate and its private key, in PEM. The key is a secret. */
export interface ClientCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface TrustSettings {
  readonly folders: readonly string[];
  /** Paths of certificate files. */
  readonly files?: readonly string[];
  /** Directories that other programs share, so a missing one or a file without a certificate causes no warning. */
  readonly sharedFolders?: readonly string[];
  /** Certificates in PEM. */
  readonly certificates?: readonly string[];
  /** Skips verification and reads no certificates. */
  readonly insecure: boolean;
}

/** What a client knows about its one server. None of it applies to a proxy. */
export interface KnownServer {
  /** The only CAs that may vouch for the server, in PEM. */
  readonly ca?: string | undefined;
  /** Replaces the URL's host, in SNI and as the name that the certificate must have. */
  readonly name?: string | undefined;
  /** A name that the certificate may have instead. */
  readonly alias?: string;
}

export interface OwnCertificates {
  /** Each string is one certificate in PEM. */
  readonly certificates: readonly string[];
  /** Skipped files, with the reasons. */
  readonly warnings: readonly string[];
}

/** The size limit for a certificate file. One certificate has 1 or 2 kB, and a full CA bundle about 250 kB. */
const MAX_FILE_BYTES = 4 * 1024 * 1024;

/** CA bundle paths of the common distributions. The first readable one is used. */
const SYSTEM_BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

/**
 * Reads the certificates in the given files and directories. An unusable path or a damaged certificate causes a warning,
 * not an error.
 */
export function readOwnCertificates(places: Pick<TrustSettings, "folders" | "files">): OwnCertificates {
  const certificates: string[] = [];
  const warnings: string[] = [];
  for (const { file, bytes } of filesAt(places, warnings)) {
    const parsed = parseCertificates(bytes);
    certificates.push(...parsed.filter((one) => typeof one === "string"));
    const faults = parsed.filter(isError);
    const which = parsed.length === 1 ? "the certificates" : `${faults.length} of the certificates`;
    if (faults.length > 0) warnings.push(`skipped ${which} in ${file}: ${reason(faults[0])}`);
  }
  return { certificates, warnings };
}

/** The options for every TLS connection of a client. */
export function tlsOptions(
  settings: TrustSettings,
  own: readonly string[],
  client?: ClientCertificate,
): tls.ConnectionOptions {
  if (settings.insecure) return { rejectUnauthorized: false, ...client };
  const shared = readOwnCertificates({ folders: settings.sharedFolders ?? [] }).certificates;
  return trusting([...systemCertificates(), ...new Set([...own, ...shared]), ...(settings.certificates ?? [])], client);
}

/** The options for connections to a known server. */
export function serverTlsOptions(
  settings: TrustSettings,
  { ca, name, alias }: KnownServer,
  client?: ClientCertificate,
): tls.ConnectionOptions {
  return {
    ...(ca === undefined || settings.insecure ? trustedConnection(settings, client).options : trusting([ca], client)),
    checkServerIdentity: (host, certificate) =>
      alias !== undefined && checkServerIdentity(alias, certificate) === undefined
        ? undefined
        : checkServerIdentity(name ?? host, certificate),
  };
}

function trusting(ca: string[], client: ClientCertificate | undefined): tls.ConnectionOptions {
  // All connections share one context, because parsing the system's bundle takes 60 ms.
  // As in curl and Go, a trusted certificate need not be a root.
  const secureContext = tls.createSecureContext({
    ca,
    allowPartialTrustChain: true,
    ciphers: fastestFirst(),
    ...client,
  });
  return { secureContext, checkServerIdentity };
}

/** Node.js's ciphers, with AES-128 first as in browsers and Go. Both ends then need about a tenth less CPU for a transfer. */
function fastestFirst(): string {
  const rank = (cipher: string): number => Number(cipher !== "TLS_AES_128_GCM_SHA256");
  return tls.DEFAULT_CIPHERS.split(":")
    .toSorted((a, b) => rank(a) - rank(b))
    .join(":");
}

interface TrustedConnection {
  readonly options: tls.ConnectionOptions;
  /** Warnings about certificate files that were skipped. */
  readonly warnings: readonly string[];
}

/** A cache of TLS options. The clients of one import share a settings object, so they share the parsed certificates. */
const connections = new WeakMap<TrustSettings, Map<ClientCertificate | undefined, TrustedConnection>>();

/** Like `tlsOptions`, but reads the certificates that the settings name, and caches the result. */
export function trustedConnection(settings: TrustSettings, client?: ClientCertificate): TrustedConnection {
  const known = connections.get(settings)?.get(client);
  if (known !== undefined) return known;
  const { certificates, warnings } = settings.insecure
    ? { certificates: [], warnings: [] }
    : readOwnCertificates(settings);
  const connection = { options: tlsOptions(settings, certificates, client), warnings };
  connections.set(settings, new Map(connections.get(settings)).set(client, connection));
  return connection;
}

/** The path of the system's CA bundle, if there is one. */
export function systemBundle(): string | undefined {
  return SYSTEM_BUNDLES.find(isReadable);
}

/** The system's CA bundle, or the Mozilla roots that come with Node.js if the system has none. */
function systemCertificates(): readonly string[] {
  const bundle = systemBundle();
  return bundle === undefined ? tls.rootCertificates : [fs.readFileSync(bundle, "utf8")];
}

/** Runs Node.js's host name check, but fails with a message that lists the names in the certificate. */
function checkServerIdentity(host: string, certificate: tls.PeerCertificate): Error | undefined {
  const error = tls.checkServerIdentity(host, certificate);
  if (error === undefined) return undefined;
  const names = certificate.subjectaltname ?? `CN:${String(certificate.subject?.CN ?? "nothing")}`;
  return Object.assign(new Error(`the certificate is for ${names}, not for ${host}`), {
    code: "ERR_TLS_CERT_ALTNAME_INVALID",
  });
}

/** Yields each file once: a hashed directory has several names for each file. */
function* filesAt({ files = [], folders }: Pick<TrustSettings, "folders" | "files">, warnings: string[]) {
  const seen = new Set<string>();
  for (const file of [...files, ...folders.flatMap((folder) => namesIn(folder, warnings))]) {
    try {
      const stat = fs.statSync(file, { bigint: true });
      const id = `${stat.dev} ${stat.ino}`;
      if (seen.has(id) || !(stat.isFile() || files.includes(file))) continue;
      seen.add(id);
      if (stat.size > MAX_FILE_BYTES)
        throw new Error(`the file has ${stat.size} bytes, more than the limit of ${MAX_FILE_BYTES}`);
      yield { file, bytes: fs.readFileSync(file) };
    } catch (error) {
      warnings.push(`skipped the certificates in ${file}: ${reason(error)}`);
    }
  }
}

function namesIn(folder: string, warnings: string[]): string[] {
  try {
    const names = fs.readdirSync(folder).filter((name) => !name.startsWith("."));
    return names.sort().map((name) => path.join(folder, name));
  } catch (error) {
    warnings.push(`skipped the certificates in ${folder}: ${reason(error)}`);
    return [];
  }
}

/** A block without its end matches too, so that it is reported and does not swallow the next one. */
const PEM_BLOCK = /-----BEGIN (TRUSTED |X509 )?CERTIFICATE-----[^-]*(?:-----END \1?CERTIFICATE-----)?/g;

/** @returns each certificate in PEM, or its fault; skipping it silently would cause a confusing failure later */
function parseCertificates(bytes: Buffer): (string | Error)[] {
  const blocks = decodeText(bytes).match(PEM_BLOCK);
  if (blocks === null) return [bytes[0] === 0x30 ? parseCertificate(bytes) : new Error("no certificate found")];
  return blocks.map((block) => parseCertificate(withTrimmedLines(block)));
}

/** PEM that was copied out of YAML is indented. */
function withTrimmedLines(text: string): string {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  return lines.filter((line) => line !== "").join("\n");
}

function parseCertificate(encoded: string | Buffer): string | Error {
  try {
    return new X509Certificate(encoded).toString();
  } catch (error) {
    return new Error(reason(error));
  }
}

function reason(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
