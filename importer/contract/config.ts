/**
 * Parses the worker's environment into a typed, validated and frozen object. settings.ts lists the variables. Their
 * names, defaults and handling of malformed values follow CDI; the `DECANT_` variables are our own.
 *
 * Parsing rejects only a malformed size or preallocation; validate-config.ts checks the rest. The object contains
 * credentials and must not be logged; `secretsOf` lists them for redaction.
 */
import { parseUrl } from "../../formats/helpers/url.ts";
import { decodePercents } from "../../formats/helpers/text.ts";
import { UsageError } from "../errors.ts";
import type { ProxySettings } from "../network/proxies.ts";
import { quantityInBytes } from "./quantity.ts";
import { settings, type SettingName } from "./settings.ts";
import { readRate, readSharedOptions, readTruth, SHARED_OPTIONS, type SharedOptions } from "./shared-options.ts";

/** An extra HTTP header for the image request. Secret values are never logged. */
export interface ExtraHeader {
  readonly name: string;
  readonly value: string;
  readonly secret: boolean;
}

export interface WorkerConfig {
  /** Unvalidated; see `requireSource`. */
  readonly source: string;
  readonly endpoint: string;
  /** `kubevirt` (a disk image) or `archive` (a tar to unpack). Empty means a disk image. Some sources ignore it. */
  readonly contentType: string;
  /** The PVC's storage request in bytes; undefined keeps the image's size. */
  readonly imageSize: number | undefined;
  /** Value of the progress metric's label. */
  readonly ownerUid: string | undefined;
  readonly filesystemOverhead: number;
  readonly preallocation: boolean;
  /** Bypass the page cache if the target supports it. */
  readonly directIo: boolean;
  readonly unwrittenIsZero: boolean;
  readonly accessKey: string | undefined;
  readonly secretKey: string | undefined;
  /** Accompanies temporary credentials, such as those of AWS. */
  readonly sessionToken: string | undefined;
  /** The directory of a mounted Secret, whose keys replace `accessKey`, `secretKey` and `sessionToken`. */
  readonly secretDir: string | undefined;
  /** Path of a service account's JSON. */
  readonly googleCredentials: string | undefined;
  readonly certDir: string | undefined;
  readonly proxyCertDir: string;
  readonly proxies: ProxySettings;
  /** Headers from the environment, then those from files, each in their original order. */
  readonly extraHeaders: readonly ExtraHeader[];
  /** The paths of the overlay images to apply on top of the source image, as one string that is not yet validated. */
  readonly overlays: string | undefined;
  /** The annotations that select one layer of an OCI artifact, as JSON that is not yet validated. */
  readonly layer: string | undefined;
  readonly nodePull: boolean;
  /** Where the kubelet has mounted the container image, in a node pull under CDI 1.67 or later. */
  readonly imageRoot: string | undefined;
  /** The file with that image's environment. */
  readonly envFile: string | undefined;
  readonly readyFile: string | undefined;
  readonly doneFile: string | undefined;
  readonly diskId: string | undefined;
  readonly uuid: string | undefined;
  readonly backingFile: string | undefined;
  readonly checkpoint: Readonly<Record<"current" | "previous" | "final", string | undefined>>;
  /** The stage that the volume holds, as JSON that is not yet validated. */
  readonly lastStage: string | undefined;
  /** The URI of a copy appliance's export of a VMware disk. */
  readonly nbdConnection: string | undefined;
  readonly nbdCertDir: string;
  /** The socket of an nbdkit that serves a VMware disk. */
  readonly nbdkitSocket: string | undefined;
  readonly options: SharedOptions;
}

/** The settings that a standalone worker also takes as arguments. Its command parses them, in either form. */
export interface ParsedSettings {
  readonly source?: string | undefined;
  readonly endpoint?: string | undefined;
  readonly imageSize?: number | undefined;
  readonly snapshot?: string | undefined;
  readonly options?: SharedOptions;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Headers with these names are secret even if they come from the environment. */
const SECRET_NAME = /auth|cookie|token|secret|key/i;

export const EXTRA_HEADER_PREFIX = "IMPORTER_EXTRA_HEADER_";
const DIRECT_IO = "TRYNONE";

/**
 * @param env the process's environment, in its original order
 * @param secretHeaders contents of the files under /extraheaders, in sending order
 * @param parsed takes the place of the variables
 * @throws UsageError for a malformed size or preallocation
 */
export function readConfig(
  env: Environment,
  secretHeaders: readonly string[] = [],
  parsed: ParsedSettings = {},
): WorkerConfig {
  const text = (name: SettingName): string => env[name] ?? "";
  const given = (name: SettingName): string | undefined => (text(name) === "" ? undefined : text(name));
  const source = parsed.source ?? text("IMPORTER_SOURCE");
  // Strip the newline that `echo` leaves in a Secret's value. Spaces are trimmed only from S3 keys, because a password
  // may contain them.
  const credential = (name: SettingName): string | undefined =>
    (source === "s3" ? text(name).trim() : text(name).replace(/^\ufeff|[\r\n]+$/g, "")) || undefined;
  const eitherCase = (name: SettingName): string | undefined => env[name.toUpperCase()] || given(name);
  const config: WorkerConfig = {
    source,
    endpoint: parsed.endpoint ?? text("IMPORTER_ENDPOINT"),
    contentType: text("IMPORTER_CONTENTTYPE"),
    imageSize: parsed.imageSize ?? readSize(text("IMPORTER_IMAGE_SIZE")),
    ownerUid: given("OWNER_UID"),
    filesystemOverhead: readOverhead(text("FILESYSTEM_OVERHEAD")) ?? 0,
    preallocation: readPreallocation(env["PREALLOCATION" satisfies SettingName]),
    directIo: text("CACHE_MODE") === DIRECT_IO,
    unwrittenIsZero: readTruth(text("DECANT_UNWRITTEN_IS_ZERO")) ?? false,
    accessKey: credential("IMPORTER_ACCESS_KEY_ID"),
    secretKey: credential("IMPORTER_SECRET_KEY"),
    sessionToken: credential("IMPORTER_SESSION_TOKEN"),
    secretDir: given("DECANT_SECRET_DIR"),
    googleCredentials: given("GOOGLE_APPLICATION_CREDENTIALS"),
    certDir: given("IMPORTER_CERT_DIR"),
    proxyCertDir: given("IMPORTER_PROXY_CERT_DIR") ?? settings.IMPORTER_PROXY_CERT_DIR.default,
    proxies: Object.freeze({
      http: eitherCase("http_proxy"),
      https: eitherCase("https_proxy"),
      except: eitherCase("no_proxy") ?? "",
    }),
    extraHeaders: Object.freeze(readHeaders(env, secretHeaders)),
    overlays: given("DECANT_OVERLAYS"),
    layer: given("DECANT_LAYER") ?? layerOfCdi(env),
    nodePull: text("IMPORTER_PULL_METHOD") === "node",
    imageRoot: source === "registry" ? given("IMPORTER_IMAGE_ROOT_DIR") : undefined,
    envFile: given("IMPORTER_ENV_FILE"),
    readyFile: given("IMPORTER_READY_FILE"),
    doneFile: given("IMPORTER_DONE_FILE"),
    diskId: given("IMPORTER_DISK_ID"),
    uuid: given("IMPORTER_UUID"),
    backingFile: given("IMPORTER_BACKING_FILE"),
    checkpoint: Object.freeze({
      current: parsed.snapshot ?? given("IMPORTER_CURRENT_CHECKPOINT"),
      previous: given("IMPORTER_PREVIOUS_CHECKPOINT"),
      final: given("IMPORTER_FINAL_CHECKPOINT"),
    }),
    lastStage: given("DECANT_LAST_STAGE"),
    nbdConnection: given("IMPORTER_VDDK_NBD_CONNECTION"),
    nbdCertDir: given("DECANT_NBD_CERT_DIR") ?? settings.DECANT_NBD_CERT_DIR.default,
    nbdkitSocket: given("DECANT_NBDKIT_SOCKET"),
    options: Object.freeze(withMaxRate(readSharedOptions(env, parsed.options), readRate(text("DECANT_MAX_RATE")))),
  };
  return Object.freeze(config);
}

/** CDI takes an empty object for no selector. */
export function layerOfCdi(env: Environment): string | undefined {
  const text = env["IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS" satisfies SettingName] ?? "";
  return /^(?:|null|\{\s*\})$/.test(text.trim()) ? undefined : text;
}

/** The maximum also applies if the other limit is missing or malformed, since a tenant writes that one. */
function withMaxRate(options: SharedOptions, maxRate: number | undefined): SharedOptions {
  return maxRate === undefined ? options : { ...options, limitRate: Math.min(maxRate, options.limitRate ?? maxRate) };
}

/** The variables whose value `readConfig` does not understand, and replaces with the default. */
export function malformedSettings(env: Environment): string[] {
  const readers: Partial<Record<SettingName, (text: string) => unknown>> = {
    ...Object.fromEntries(SHARED_OPTIONS.map(({ variable, parse }) => [variable, parse])),
    DECANT_UNWRITTEN_IS_ZERO: readTruth,
    DECANT_MAX_RATE: readRate,
    FILESYSTEM_OVERHEAD: readOverhead,
    CACHE_MODE: (text) => text === DIRECT_IO || undefined,
  };
  return Object.keys(env).filter((name) => {
    const text = env[name] ?? "";
    if (name.startsWith(EXTRA_HEADER_PREFIX)) return readHeader(text, false).length === 0;
    return Object.hasOwn(readers, name) && readers[name as SettingName]?.(text) === undefined;
  });
}

/** Works even if the rest of the environment is malformed. */
export function hasOwnController(env: Environment): boolean {
  return env["DECANT_CONTROLLER" satisfies SettingName] === "1";
}

/**
 * Whether the worker may use the node's cloud identity. Allowing it lends that identity to everyone who can create a
 * PVC.
 */
export function allowsNodeIdentity(env: Environment): boolean {
  return env["DECANT_ALLOW_NODE_IDENTITY" satisfies SettingName] === "1";
}

export function strictnessIn(env: Environment): string | undefined {
  return env["DECANT_STRICT" satisfies SettingName];
}

export function acceptedIn(env: Environment): string | undefined {
  return env["DECANT_ACCEPT" satisfies SettingName];
}

/** The TLS profile as JSON, for `tlsProfileOptions`. Works even if the rest of the environment is malformed. */
export function tlsProfileOf(env: Environment): string | undefined {
  return env["DECANT_TLS_PROFILE" satisfies SettingName];
}

/** Whether an error that no restart can fix is reported with exit status 0. */
export function reportsTerminalErrors(env: Environment): boolean {
  return hasOwnController(env) && env["DECANT_RESTART_ERRORS" satisfies SettingName] !== "1";
}

/**
 * Whether to unpack a tar. Sources other than http and upload ignore the content type and treat their data as a disk.
 */
export function unpacksArchive({
  source,
  contentType,
  nodePull,
}: Pick<WorkerConfig, "source" | "contentType" | "nodePull">): boolean {
  return contentType === "archive" && (source === "http" || source === "upload") && !nodePull;
}

/**
 * Lists what must not appear in logs, messages, metrics or files: passwords, secret headers and query strings, which
 * may be signatures.
 */
export function secretsOf(config: WorkerConfig): readonly string[] {
  const { secretKey, sessionToken, endpoint, proxies, extraHeaders } = config;
  const headers = extraHeaders.filter(({ secret }) => secret).map(({ value }) => value);
  // A path may be a URL whose scheme was forgotten.
  const url = config.source === "file" ? `http://${endpoint}` : endpoint;
  const urls = [url, proxies.http ?? "", proxies.https ?? ""].flatMap(urlSecrets);
  return [secretKey ?? "", sessionToken ?? "", ...headers, ...urls].filter((text) => text !== "");
}

/** Clamps to 2^53 - 1, which is larger than any volume. */
function readSize(text: string): number | undefined {
  if (text === "") return undefined;
  const size = quantityInBytes(text);
  if (size === undefined)
    throw new UsageError(`IMPORTER_IMAGE_SIZE "${text.slice(0, 100)}" is not a quantity of bytes`);
  return Math.min(size, Number.MAX_SAFE_INTEGER);
}

function readOverhead(text: string): number | undefined {
  const overhead = /^\+?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/.test(text) ? Number(text) : NaN;
  return Number.isFinite(overhead) ? overhead : undefined;
}

function readPreallocation(text: string | undefined): boolean {
  const truth = readTruth(text ?? "");
  if (truth !== undefined) return truth;
  throw new UsageError(
    text === undefined ? "PREALLOCATION is not set" : `PREALLOCATION "${text.slice(0, 100)}" is neither true nor false`,
  );
}

export function readHeaders(env: Environment, secretHeaders: readonly string[]): ExtraHeader[] {
  const open = Object.keys(env).filter((name) => name.startsWith(EXTRA_HEADER_PREFIX));
  return [
    ...open.flatMap((name) => readHeader(env[name] ?? "", false)),
    ...secretHeaders.flatMap((text) => readHeader(text, true)),
  ];
}

/** Ignores text without a colon. Trims the name and value, including a file's trailing newline. */
function readHeader(text: string, secret: boolean): ExtraHeader[] {
  const colon = text.indexOf(":");
  if (colon === -1) return [];
  const name = text.slice(0, colon).trim();
  return [Object.freeze({ name, value: text.slice(colon + 1).trim(), secret: secret || SECRET_NAME.test(name) })];
}

export function urlSecrets(text: string): string[] {
  const url = parseUrl(text);
  if (url === null) return [];
  const { password, search } = url;
  return [...new Set([password, decodePercents(password)]), search.slice(1)];
}

/** Why an upload has no scratch volume, in the controller's words if it gave any. */
export function noScratchReasonOf(env: Environment): string {
  return env["DECANT_NO_SCRATCH_REASON"] || "none is mounted, or it is full";
}
