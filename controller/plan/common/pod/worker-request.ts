/**
 * Reads a worker's request (what to import, and how) from the annotations of the PVC that it fills. Tenants can write
 * these annotations. A setting with a fixed set of values gets its default if the value is unknown, as in CDI. Free
 * text, such as the URL, is not validated here: the worker that receives it must treat it as untrusted.
 */
import type { ContentType } from "../../../api/cdi.ts";
import { defined } from "../../../api/defined.ts";
import { fingerprint } from "../../../api/fingerprint.ts";
import { truncate } from "../../../api/truncate.ts";
import type { Claim, StringMap } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { WORKER_ANNOTATIONS, type Overrides } from "../../../api/worker-annotations.ts";

const SOURCES = ["http", "s3", "gcs", "glance", "none", "registry", "imageio", "vddk"] as const;

export interface WorkerRequest extends Overrides {
  /** `none` means a blank disk. */
  readonly source: (typeof SOURCES)[number];
  readonly endpoint: string;
  readonly contentType: ContentType;
  readonly secret: string | undefined;
  readonly certConfigMap: string | undefined;
  readonly skipsVerification: boolean;
  readonly checksum: string;
  /** Ordered by the numbers of their annotations. */
  readonly extraHeaders: readonly string[];
  /** Names of Secrets that hold more headers, also ordered by the numbers of their annotations. */
  readonly secretExtraHeaders: readonly string[];
  /** If true, the kubelet pulls the container image, and a sidecar serves its disk to the worker. */
  readonly nodePull: boolean;
  /** The endpoint is the name of an OpenShift image stream. */
  readonly imageStream: boolean;
  readonly architecture: string;
  /** The registry layer selector, as JSON. The worker validates it. */
  readonly layer?: string;
  readonly diskId: string;
  readonly uuid: string;
  readonly backingFile: string;
  readonly thumbprint: string;
  readonly checkpoint: { readonly current: string; readonly previous: string; readonly final: string };
  readonly preallocation: boolean;
  /** Write with direct I/O instead of through the page cache. Set after a worker ran out of memory. */
  readonly directIo: boolean;
  /** Set after a worker asked for scratch space. */
  readonly scratch: boolean;
}

/** The parts of a request that can be edited on a DataVolume. */
export function readOverrides(annotations: StringMap, rows = WORKER_ANNOTATIONS): Overrides {
  const read = (name: string, maxLength: number): string | undefined =>
    truncate(annotations[name] ?? "", maxLength).replaceAll("\0", "?") || undefined;
  return Object.fromEntries(rows.map(({ key, maxLength }) => [key, read(ANNOTATIONS[key], maxLength)]));
}

export function readRequest(claim: Claim): WorkerRequest {
  return requestFrom(annotationsOf(claim));
}

export function requestFrom(annotations: StringMap): WorkerRequest {
  const source = SOURCES.find((known) => known === annotations[ANNOTATIONS.importSource]) ?? "http";
  // A blank disk ignores all source settings.
  const given = (name: string): string => (source === "none" ? "" : (annotations[name] ?? ""));
  const optional = (name: string): string | undefined => given(name) || undefined;
  const headers = (prefix: string): readonly string[] => (source === "none" ? [] : numbered(annotations, prefix));
  const imageStream = source === "registry" && given(ANNOTATIONS.importRegistryImageStream) === "true";
  return {
    source,
    endpoint: given(ANNOTATIONS.importEndpoint),
    contentType: annotations[ANNOTATIONS.contentType] === "archive" ? "archive" : "kubevirt",
    secret: optional(ANNOTATIONS.importSecret),
    certConfigMap: optional(ANNOTATIONS.importCertConfigMap),
    skipsVerification: given(ANNOTATIONS.importInsecureSkipVerify) === "true",
    checksum: given(ANNOTATIONS.importChecksum),
    extraHeaders: headers(ANNOTATIONS.importExtraHeaders),
    secretExtraHeaders: headers(ANNOTATIONS.importSecretExtraHeaders),
    nodePull: source === "registry" && (imageStream || given(ANNOTATIONS.importRegistryMethod) === "node"),
    imageStream,
    architecture: given(ANNOTATIONS.importRegistryArchitecture),
    ...defined({
      layer: optional(ANNOTATIONS.importRegistryLayer) ?? normalSelector(given(ANNOTATIONS.importRegistryLayerOfCdi)),
    }),
    diskId: given(ANNOTATIONS.importDiskId),
    uuid: given(ANNOTATIONS.importUuid),
    backingFile: given(ANNOTATIONS.importBackingFile),
    thumbprint: given(ANNOTATIONS.importThumbprint),
    checkpoint: {
      current: given(ANNOTATIONS.checkpointCurrent),
      previous: given(ANNOTATIONS.checkpointPrevious),
      final: given(ANNOTATIONS.checkpointFinal),
    },
    preallocation: annotations[ANNOTATIONS.preallocationRequested] === "true",
    directIo: annotations[ANNOTATIONS.importRequiresDirectIo] === "true",
    scratch: annotations[ANNOTATIONS.importRequiresScratch] === "true",
  };
}

/** Spells CDI's selector as decant would, so that both name the same disk. CDI takes an empty object for none. */
function normalSelector(text: string): string | undefined {
  if (text === "") return undefined;
  try {
    const normal = JSON.stringify(JSON.parse(text) ?? {});
    return normal === "{}" ? undefined : normal;
  } catch {
    // The worker refuses it.
    return text;
  }
}

/** A hash of the parts of a request that decide the disk's content. */
export function diskIdentity(request: WorkerRequest): string {
  const unset = WORKER_ANNOTATIONS.filter(({ affectsDisk }) => !affectsDisk).map(
    ({ key }) => [key, undefined] as const,
  );
  return fingerprint({
    ...request,
    ...Object.fromEntries(unset),
    preallocation: false,
    directIo: false,
    scratch: false,
  });
}

export function isSameDisk(a: StringMap, b: StringMap): boolean {
  return diskIdentity(requestFrom(a)) === diskIdentity(requestFrom(b));
}

/** True for a blank block volume without preallocation, to which nothing has to be written. */
export function isBlankDevice(claim: Claim): boolean {
  const { source, preallocation } = readRequest(claim);
  return claim.spec.volumeMode === "Block" && source === "none" && !preallocation;
}

/** True for a stage of a multi-stage import. A whole copy that is final is an ordinary import of a snapshot. */
export function isStage({ checkpoint: { current, previous, final } }: WorkerRequest): boolean {
  return current !== "" && (final !== "true" || previous !== "");
}

/**
 * The values of `prefix0`, `prefix1`, … in numerical order. Annotations without a number after the prefix come last.
 */
function numbered(annotations: StringMap, prefix: string): readonly string[] {
  const found = Object.entries(annotations).filter(([name, value]) => name.startsWith(prefix) && value !== "");
  const numberOf = (name: string): number => {
    const digits = name.slice(prefix.length);
    return /^\d{1,9}$/.test(digits) ? Number(digits) : Number.MAX_SAFE_INTEGER;
  };
  return found.sort(([a], [b]) => numberOf(a) - numberOf(b) || (a < b ? -1 : 1)).map(([, value]) => value);
}
