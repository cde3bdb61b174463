/**
 * Validates the worker's settings. The checks are separate from parsing, because CDI words an error by the stage of the
 * run that raises it.
 */
import { orInJob } from "../options.ts";
import { UsageError } from "../errors.ts";
import { parseChecksum, type Checksum } from "../io/checksum.ts";
import { layerOfCdi, type Environment, type WorkerConfig } from "./config.ts";
import { settings } from "./settings.ts";

export const SOURCE_KINDS = ["http", "s3", "gcs", "registry", "imageio", "vddk", "none"] as const;

export type SourceKind = (typeof SOURCE_KINDS)[number];

const REGISTRY_PREFIX = "IMPORTER_REGISTRY_";

/** The variables that the kubelet adds for each Service of the namespace, such as one named importer-registry. */
export const SERVICE_LINK = /_(?:SERVICE_HOST|PORT)(?:_|$)/;

/**
 * Refuses unknown IMPORTER_REGISTRY_ variables. A later CDI may select a disk with one, and ignoring it could import
 * the wrong disk.
 * @throws UsageError
 */
export function refuseUnknownSelectors(env: Environment): void {
  const unknown = Object.keys(env).find(
    (name) =>
      name.startsWith(REGISTRY_PREFIX) && env[name] && !Object.hasOwn(settings, name) && !SERVICE_LINK.test(name),
  );
  if (unknown === undefined) return;
  throw new UsageError(`the setting ${unknown.slice(0, 100)} is not supported by this version of decant`, {
    remedy: orInJob("Import this image with CDI's own importer.", "Unset it."),
  });
}

/** Refuses a layer selector that would be ignored. @throws UsageError */
export function refuseUnusedSelector(env: Environment, { layer, imageRoot }: WorkerConfig): void {
  if (layer !== undefined && imageRoot !== undefined)
    throw new UsageError("a layer selector excludes the pull method node, since a node cannot pull an artifact");
  if ((layerOfCdi(env) ?? layer) !== layer)
    throw new UsageError("DECANT_LAYER and IMPORTER_REGISTRY_IMAGE_LAYER_MATCH_ANNOTATIONS have different values");
}

/** @throws UsageError if the source does not support archives */
export function refuseContentType({ source, contentType }: WorkerConfig): void {
  if (contentType === "kubevirt" || (source !== "registry" && source !== "imageio")) return;
  throw new UsageError(`content type "${contentType.slice(0, 100)}" is not supported by the source ${source}`);
}

/** @throws UsageError with the whole text of the termination message */
export function requireSource({ source, contentType, nodePull }: WorkerConfig): SourceKind {
  const kind = SOURCE_KINDS.find((known) => known === source);
  if (kind === undefined) throw new UsageError(`Unknown data source: ${source}`);
  if (kind === "http" && !nodePull && !["", "kubevirt", "archive"].includes(contentType)) {
    throw new UsageError(`Unknown content type: ${contentType.slice(0, 100)}`);
  }
  if (kind === "none" && contentType !== "kubevirt") {
    throw new UsageError("Cannot create empty disk with content type archive");
  }
  return kind;
}

/** @throws UsageError */
export function requireEndpoint({ endpoint }: WorkerConfig): string {
  if (endpoint !== "") return endpoint;
  throw new UsageError(`unable to parse endpoint "": endpoint "IMPORTER_ENDPOINT" is missing or blank`);
}

/**
 * Returns undefined if no checksum is configured.
 * @throws UsageError
 */
export function requireChecksum({ options: { checksum } }: WorkerConfig): Checksum | undefined {
  if (checksum === undefined) return undefined;
  const parsed = checksumOrRefusal(checksum);
  if (!(parsed instanceof UsageError)) return parsed;
  const { algorithm, digits, given } = parsed.context;
  const isLength = digits !== undefined && digits !== given;
  const length = `invalid ${String(algorithm)} hash length: expected ${String(digits)} hex characters, got ${String(given)}`;
  throw new UsageError(`invalid checksum: ${isLength ? length : parsed.message}`, { context: parsed.context });
}

function checksumOrRefusal(text: string): Checksum | UsageError {
  try {
    return parseChecksum(text);
  } catch (error) {
    if (error instanceof UsageError) return error;
    throw error;
  }
}
