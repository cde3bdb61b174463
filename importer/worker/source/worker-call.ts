/**
 * Translates the worker's configuration into the options of the library, and adds the worker's credentials to each
 * source that is opened.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { diskFormats } from "../../../formats/registry.ts";
import { advise } from "../../../formats/remedy.ts";
import { OPTION } from "../../options.ts";
import { Call, type SourceAccess } from "../../api/call.ts";
import { CONVERT_RULES } from "../../api/check-options.ts";
import { isOtherServer } from "../../api/checksum-file.ts";
import type { ConvertOptions } from "../../api/types.ts";
import { allowsNodeIdentity, type WorkerConfig } from "../../contract/config.ts";
import { requireChecksum, requireEndpoint } from "../../contract/validate-config.ts";
import { parseLayerSelector } from "../../contract/layer-selector.ts";
import { UsageError } from "../../errors.ts";
import type { BaseDisk } from "../../sources/delta.ts";
import { URL_KINDS, type SourceOptions, type SourceTypeName } from "../../sources/registry.ts";
import type { OpenS3Options } from "../../sources/s3/s3.ts";
import type { Resources } from "../../system/resources.ts";
import type { Log } from "../log.ts";
import type { Worker } from "../worker.ts";
import { connectionOf, withConnection, type WorkerConnection } from "./connection.ts";
import { overlayUrls } from "./overlay-urls.ts";
import { endpointOfDisk } from "./ready-file.ts";
import type { ImportRequest } from "../request.ts";
import { Warnings } from "../../warnings.ts";
import { hasLaterStages } from "../../contract/stage.ts";

const OUTAGE_LOG_INTERVAL_MS = 5000;

/** The user agent of CONNECT requests for a registry. CDI's tests search their proxy's log for this text. */
const REGISTRY_TUNNEL_USER_AGENT = "Go-http-client/1.1";

const NO_NODE_IDENTITY =
  "The request was anonymous. Create the DataVolume again with secretRef, or ask an administrator to allow the node's cloud identity with decant controller --allow-node-identity.";

export interface SourceUse {
  readonly kind: SourceTypeName;
  readonly resources: Resources;
  /** The result of `overlayUrls`, if the caller has it already. */
  readonly overlays?: readonly string[];
  readonly targetName?: string;
  /** Set for a delta. */
  readonly base?: BaseDisk | undefined;
  /** The disk's file name, if a sidecar serves it. */
  readonly servedName?: Uint8Array | undefined;
  /** The length of the first range request, for a caller that needs only the start of the file. */
  readonly firstLength?: number;
  readonly onOpen?: (isEndpoint: boolean) => void;
}

export interface WorkerCall<Pending = string> {
  readonly call: Call;
  readonly source: Pending;
  readonly options: ConvertOptions;
}

/** Opens nothing yet. @throws UsageError, SourceError, Interrupted */
export function workerCall(worker: Worker, config: ImportRequest, use: SourceUse): WorkerCall {
  const { kind, resources, targetName, servedName, firstLength, onOpen } = use;
  const named = requireEndpoint(config);
  const { overlays = overlayUrls(config) } = use;
  const options = { ...importOptions(worker, config), overlays: config.options.overlays ?? overlays };
  const connection = { ...connectionOf(config), firstLength };
  const source = kind === "http" && servedName !== undefined ? endpointOfDisk(named, servedName) : named;
  const configured = [source, ...overlays];
  const images = [source, ...options.overlays.map(String)];
  const access: SourceAccess = {
    decoding: worker.engine,
    // An untrusted name must not choose its own type, which could be a local file.
    typeOf: (name) => (worker.mode.trustsInput && !configured.includes(name) ? undefined : kind),
    optionsFor(name, type, given) {
      onOpen?.(name === source);
      if (!configured.includes(name) && isOtherServer(name, images))
        return { ...given, http: withConnection(given.http, { ...connection, auth: undefined, headers: [] }) };
      const http = withConnection(given.http, connectionFor(type, connection));
      return { ...given, ...serviceOptions(worker, config, given, use.base), http };
    },
  };
  const call = new Call(options, CONVERT_RULES, resources, new Warnings(worker.mode.audience), targetName, access);
  logOutages(call, worker.log);
  return { source, options, call };
}

/** The options that decide which disk is read, and how it is checked. @throws UsageError */
export function importOptions({ signal }: Worker, config: ImportRequest): ConvertOptions {
  requireChecksum(config);
  const service = URL_KINDS.find((kind) => kind === config.source && /^https?:/i.test(config.endpoint));
  return { ...config.options, format: namedFormat(config.options.format), service, signal };
}

function namedFormat(format: string | undefined): ConvertOptions["format"] {
  const names = diskFormats.map(({ name }) => name);
  const known = names.find((name) => name === format);
  if (format === undefined || known !== undefined) return known;
  throw new UsageError(`unknown disk format ${quoted(format)}`, {
    remedy: advise`Set ${OPTION.format} to one of ${names.join(", ")}.`,
  });
}

/**
 * Periodically logs that the source's server is unavailable or being waited for. It polls the shared `outage` state,
 * because the requests are made in other threads.
 */
function logOutages(call: Call, log: Log): void {
  const check = (): void => {
    if (call.isReconnecting && call.serverPause === undefined) log.warn("the server is unavailable; retrying");
    else if (call.waitingFor !== undefined) log.info("waiting", { for: call.waitingFor });
  };
  setInterval(check, OUTAGE_LOG_INTERVAL_MS).unref();
}

function connectionFor(kind: SourceTypeName, http: WorkerConnection): WorkerConnection {
  if (kind === "http") return http;
  // The user's extra HTTP headers are meant only for an http source, so other kinds of source do not send them.
  return { ...http, headers: [], tunnelUserAgent: kind === "registry" ? REGISTRY_TUNNEL_USER_AGENT : undefined };
}

function serviceOptions(
  { env, mode, engine }: Worker,
  config: WorkerConfig,
  given: SourceOptions,
  base: BaseDisk | undefined,
): Partial<SourceOptions> {
  const { accessKey, secretKey, checkpoint, uuid = "", backingFile = "", diskId = "" } = config;
  const { member = config.backingFile, thumbprint } = config.options;
  const { nbdConnection: uri, nbdCertDir: certDir, nbdkitSocket: socket } = config;
  const appliance = uri === undefined ? undefined : { uri, certDir };
  const usesNode = allowsNodeIdentity(env);
  const anonymousRemedy = mode.hidesNodeIdentity && !usesNode ? NO_NODE_IDENTITY : undefined;
  const credentials = awsKeys(config);
  // Under a controller the keys are a tenant's, so a profile in the image must not decide where they go.
  const skipsProfile = !mode.trustsInput && (credentials !== undefined || Boolean(given.env["AWS_ACCESS_KEY_ID"]));
  return {
    s3: { ...given.s3, credentials, skipsProfile, anonymousRemedy },
    gcs: {
      credentialsFile: config.googleCredentials,
      isOwnFile: false,
      usesMachine: usesNode,
      anonymousRemedy,
    },
    registry: {
      ...given.registry,
      pullSecret: secretKey,
      layer: config.layer === undefined ? undefined : parseLayerSelector(config.layer),
      decoding: engine,
    },
    imageio: {
      user: accessKey ?? "",
      password: secretKey ?? "",
      diskId,
      snapshot: checkpoint.current,
      base,
      hasLaterStages: hasLaterStages(checkpoint),
    },
    ...(mode.trustsInput && /^vi:/i.test(config.endpoint)
      ? { vsphere: { member, snapshot: checkpoint.current, thumbprint } }
      : { vddk: { uuid, backingFile, thumbprint, checkpoint, socket, appliance, base } }),
  };
}

/**
 * Returns undefined without keys. S3 then uses the identity of the pod's service account, else the node's identity if
 * that is allowed, else anonymous access.
 */
function awsKeys({ accessKey, secretKey, sessionToken }: WorkerConfig): OpenS3Options["credentials"] {
  if (accessKey === undefined || secretKey === undefined) return undefined;
  return { accessKeyId: accessKey, secretAccessKey: secretKey, sessionToken };
}
