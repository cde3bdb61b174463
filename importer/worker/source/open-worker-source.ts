/**
 * Translates the worker's configuration into options of the source registry.
 */
import { parseLayerSelector } from "../../contract/layer-selector.ts";
import type { DecodeOptions } from "../../../formats/codecs/codec.ts";
import { allowsNodeIdentity, requireChecksum, requireEndpoint } from "../../contract/config.ts";
import type { Environment, WorkerConfig } from "../../contract/config.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { isReconnecting } from "../../http/timing/outage.ts";
import { plainText } from "../../http/redact.ts";
import { labelsFromEnvironment } from "../../contract/labels.ts";
import type { ImageLabels } from "../../contract/labels.ts";
import { probeOverlay } from "../../processor/overlays/overlay.ts";
import type { Decoding, Overlay } from "../../processor/overlays/overlay.ts";
import { openSource } from "../../sources/registry.ts";
import type { SourceOptions, SourceTypeName } from "../../sources/registry.ts";
import type { OpenS3Options } from "../../sources/s3/s3.ts";
import { SourceLocks } from "../../sources/source-locks.ts";
import type { Source } from "../../sources/source.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Resources } from "../../system/resources.ts";
import { connectionOf } from "./connection.ts";
import { readImageLabels } from "./image-info.ts";
import { namedFormat } from "../import-image.ts";
import { contractLines } from "../log.ts";
import type { Log } from "../log.ts";
import type { Mode } from "../modes/mode.ts";
import { endpointOfDisk } from "./ready-file.ts";

/** The source kinds that have an image to read, which excludes a blank disk. */
export type ImageSourceKind = SourceTypeName;

export interface WorkerSource {
  readonly source: Source;
  /** Gets the container image's labels after the import; undefined for other sources. */
  readonly labels?: () => Promise<ImageLabels>;
}

export interface OpenWorkerSourceOptions {
  readonly mode: Mode;
  readonly config: WorkerConfig;
  /** The disk's file name, if a sidecar serves it. */
  readonly servedName: Uint8Array | undefined;
  readonly env: Environment;
  /** How a container image's layers are decompressed. */
  readonly decoding: DecodeOptions;
  readonly signal: AbortSignal;
  readonly log: Log;
  /**
   * The source registers its server-side cleanup here, so that the cleanup runs even if opening the source is
   * interrupted.
   */
  readonly resources?: Resources;
  /** The length of the first range request, for a caller that needs only the start of the file. */
  readonly firstLength?: number;
}

/**
 * The idle timeout of the request that asks the sidecar for the container image's labels. It is short, because the
 * labels are optional and the sidecar responds either at once or never.
 */
const LABELS_STALL_MS = 5000;

const OUTAGE_LOG_INTERVAL_MS = 5000;

/** The user agent of CONNECT requests for a registry. CDI's tests search their proxy's log for this text. */
const REGISTRY_TUNNEL_USER_AGENT = "Go-http-client/1.1";

const NO_NODE_IDENTITY =
  "The request was anonymous. Set secretRef, or ask an administrator to allow the node's cloud identity with decant controller --allow-node-identity.";

/** @throws SourceError, FormatError, UsageError: the worker cannot connect; Interrupted */
export async function openWorkerSource(kind: ImageSourceKind, options: OpenWorkerSourceOptions): Promise<WorkerSource> {
  const { config, servedName, log } = options;
  const named = requireEndpoint(config);
  requireChecksum(config);
  namedFormat(config);
  const sourceOptions = workerSourceOptions(kind, options);
  const { http } = sourceOptions;
  const endpoint = kind === "http" && servedName !== undefined ? endpointOfDisk(named, servedName) : named;
  logOutages(http, log);
  // Passing `kind` stops openSource from guessing it from the endpoint, so a tenant's endpoint can never select a local
  // file.
  const source = await openSource(endpoint, sourceOptions, kind);
  if (source.transport !== undefined) log.info("transport chosen", { transport: source.transport });
  const { environment } = source;
  const contentType = source.download?.file.representation.contentType ?? "";
  if (environment !== undefined) return { source, labels: () => Promise.resolve(labelsFromEnvironment(environment)) };
  if (kind !== "http") return { source };
  if (config.contentType === "kubevirt" && /^\s*text\//i.test(contentType)) {
    log.warn(contractLines.contentType(plainText(contentType)));
  }
  return config.nodePull ? { source, labels: () => nodePullLabels(endpoint, http) } : { source };
}

/** Reads the headers of the overlays, with the source's credentials. @throws as `openWorkerSource` */
export async function probeWorkerOverlays(
  kind: ImageSourceKind,
  urls: readonly string[],
  options: OpenWorkerSourceOptions,
  engine: Decoding,
): Promise<Overlay[]> {
  const overlays: Overlay[] = [];
  if (urls.length === 0) return overlays;
  const { signal, log } = options;
  const sourceOptions = workerSourceOptions(kind, options);
  logOutages(sourceOptions.http, log);
  for (const url of urls) {
    const open = (): Promise<Source> =>
      orInterrupted(openSource(url, sourceOptions, kind), signal, (late) => late.close());
    overlays.push(await probeOverlay(open, engine, signal));
  }
  return overlays;
}

/**
 * Periodically logs that the source's server is unavailable or being waited for. It polls the shared `outage` state,
 * because the requests are made in other threads.
 */
function logOutages({ outage }: HttpOptions, log: Log): void {
  const check = (): void => {
    if (isReconnecting(outage)) log.warn("the server is unavailable; retrying");
    else if (outage?.waitingFor !== undefined) log.info("waiting", { for: outage.waitingFor });
  };
  setInterval(check, OUTAGE_LOG_INTERVAL_MS).unref();
}

function httpOptionsFor(kind: ImageSourceKind, config: WorkerConfig): HttpOptions {
  const http = connectionOf(config);
  if (kind === "http") return http;
  // The user's extra HTTP headers are meant only for an http source, so other kinds of source do not send them.
  return { ...http, headers: [], tunnelUserAgent: kind === "registry" ? REGISTRY_TUNNEL_USER_AGENT : undefined };
}

export function workerSourceOptions(
  kind: ImageSourceKind,
  { config, mode, env, decoding, signal, resources, firstLength }: OpenWorkerSourceOptions,
): SourceOptions {
  const { accessKey, secretKey, checkpoint, thumbprint, uuid = "", backingFile = "", diskId = "" } = config;
  const usesNode = allowsNodeIdentity(env);
  const anonymousRemedy = mode.hidesNodeIdentity && !usesNode ? NO_NODE_IDENTITY : undefined;
  return {
    http: { ...httpOptionsFor(kind, config), firstLength },
    env,
    signal,
    resources,
    s3: { credentials: awsKeys(config), anonymousRemedy },
    gcs: {
      credentialsFile: config.googleCredentials,
      isOwnFile: false,
      usesMachine: usesNode,
      anonymousRemedy,
    },
    registry: {
      pullSecret: secretKey,
      member: config.member,
      layer: config.layer === undefined ? undefined : parseLayerSelector(config.layer),
      architecture: config.architecture,
      insecure: config.insecureTls,
      decoding,
    },
    imageio: { user: accessKey ?? "", password: secretKey ?? "", diskId, checkpoint },
    ...(mode.takesVmUrl && /^vi:/i.test(config.endpoint)
      ? { vsphere: { member: config.member ?? config.backingFile, snapshot: checkpoint.current, thumbprint } }
      : { vddk: { uuid, backingFile, thumbprint, checkpoint, socket: config.nbdkitSocket } }),
    ...(kind === "nbd" && { nbd: { format: namedFormat(config) } }),
    locks: new SourceLocks("lock", "Shut down the virtual machine."),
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

async function nodePullLabels(endpoint: string, http: HttpOptions): Promise<ImageLabels> {
  const { HttpClient } = await import("../../http/http-client.ts");
  const client = new HttpClient({ ...http, stallMs: Math.min(http.stallMs, LABELS_STALL_MS) });
  try {
    return await readImageLabels(endpoint, client);
  } finally {
    client.close();
  }
}
