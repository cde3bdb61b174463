/**
 * The registry of source types. The library and the command line choose the type from the source's name. The worker
 * takes it from its configuration.
 *
 * Network sources are imported on demand: the HTTP client alone would cost a local conversion 40 ms and 15 MB.
 */
import { SourceError, UsageError } from "../errors.ts";
import type { HttpOptions } from "../http/http-options.ts";
import type { Resources } from "../system/resources.ts";
import { BLANK, openBlank } from "./blank.ts";
import { openPath } from "./file.ts";
import type { OpenGcsOptions } from "./gcs/gcs.ts";
import type { ImageioOptions } from "./imageio/imageio.ts";
import type { NbdOptions } from "./nbd/nbd.ts";
import type { ContainerImageOptions } from "./oci/container-image.ts";
import type { OpenS3Options } from "./s3/s3.ts";
import type { SourceLocks } from "./source-locks.ts";
import type { DiskList, Source } from "./source.ts";
import { openStandardInput } from "./standard-input.ts";
import type { VddkOptions } from "./vsphere/vddk.ts";
import type { VsphereOptions } from "./vsphere/vsphere.ts";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { withTrustVariables } from "../network/trust-variables.ts";
import type { DirectReads } from "../io/direct-reads.ts";
import type { Warnings } from "../warnings.ts";

/** Matches a URL scheme of at least two characters. A file whose name looks like a URL can be given as `./name`. */
const SCHEME = /^([a-z][a-z0-9+.-]+):\/\//i;

/** The services that an http(s) URL can address. */
export const URL_KINDS = ["http", "s3", "gcs", "registry"] as const;

export type UrlKind = (typeof URL_KINDS)[number];

interface CommonOptions {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly http: HttpOptions;
  /** Gets the warnings about the source and its connection, also those that arise after opening. */
  readonly warnings?: Warnings | undefined;
  /** Set for a local command or the library, and not for a worker. */
  readonly isLocal?: boolean;
  /** Cancels opening. */
  readonly signal: AbortSignal;
  /**
   * A source registers here what it must release on its server, so that this happens even if opening is interrupted.
   */
  readonly resources?: Resources | undefined;
  /** Set if local files are to bypass the page cache. */
  readonly directReads?: DirectReads | undefined;
}

type Own<Options> = Omit<Options, keyof CommonOptions | "endpoint">;

/** Each source reads the common options and its own section. */
export interface SourceOptions extends CommonOptions {
  /** For whatever is read from local files. */
  readonly locks?: SourceLocks;
  readonly s3?: Own<OpenS3Options>;
  readonly gcs?: Own<OpenGcsOptions>;
  readonly registry?: Own<ContainerImageOptions>;
  readonly nbd?: Own<NbdOptions>;
  readonly imageio?: Own<ImageioOptions>;
  /** For a vi:// URL. */
  readonly vsphere?: Own<VsphereOptions>;
  /** For a vSphere disk in the worker, where the source URL names only the server, and these options name the disk. */
  readonly vddk?: Own<VddkOptions>;
}

interface SourceType {
  /** Matches the source names that select this type. */
  readonly pattern?: RegExp;
  open(name: string, options: SourceOptions): Source | Promise<Source>;
  /** Present for source types whose names refer to a whole virtual machine. */
  listDisks?(name: string, options: SourceOptions): Promise<DiskList>;
}

const sourceTypes = {
  file: { open: (name, { signal, locks, directReads }) => openPath(name, signal, locks, directReads) },
  stdin: { pattern: /^-$/, open: (_, { locks, directReads }) => openStandardInput(locks, directReads) },
  blank: {
    pattern: new RegExp(`^${BLANK}`),
    open: (name, { isLocal, warnings }) => openBlank(name, isLocal, warnings),
  },
  http: {
    pattern: /^https?:\/\//i,
    open: async (name, options) => await (await import("./http.ts")).openUrl(name, options),
  },
  s3: {
    pattern: /^s3:\/\//i,
    open: async (name, options) => await (await import("./s3/s3.ts")).openS3(name, { ...options, ...options.s3 }),
  },
  gcs: {
    pattern: /^gs:\/\//i,
    open: async (name, options) => await (await import("./gcs/gcs.ts")).openGcs(name, { ...options, ...options.gcs }),
  },
  registry: {
    pattern: /^(?:(?:docker|oras):\/\/|(?:oci|oci-archive|docker-archive):)/i,
    async open(name, options) {
      const { openContainerImage } = await import("./oci/container-image.ts");
      return await openContainerImage(name, { ...options, ...options.registry });
    },
  },
  nbd: {
    pattern: /^nbds?(?:\+unix)?:/i,
    open: async (name, options) => await (await import("./nbd/nbd.ts")).openNbd(name, { ...options, ...options.nbd }),
  },
  imageio: {
    async open(endpoint, { imageio, http, signal, warnings }) {
      if (imageio === undefined) throw new UsageError("an oVirt source needs a disk ID and credentials");
      return await (await import("./imageio/imageio.ts")).openImageio({ ...imageio, endpoint, http, signal, warnings });
    },
  },
  vddk: {
    pattern: /^vi:\/\//i,
    async open(name, options) {
      const { vddk, vsphere } = options;
      if (vddk !== undefined)
        return await (await import("./vsphere/vddk.ts")).openVddk({ ...options, ...vddk, endpoint: name });
      const { addressOf, openVsphere } = await import("./vsphere/vsphere.ts");
      return await openVsphere(addressOf(name, options), { ...options, ...vsphere });
    },
    async listDisks(name, options) {
      const { addressOf, listVsphereDisks } = await import("./vsphere/vsphere.ts");
      return await listVsphereDisks(addressOf(name, options), { ...options, ...options.vsphere });
    },
  },
} satisfies Record<string, SourceType>;

export type SourceTypeName = keyof typeof sourceTypes;

/**
 * @param urlKind the service behind an http(s) URL
 * @throws UsageError for an unknown scheme
 */
export function sourceTypeOf(name: string, urlKind: UrlKind = "http"): SourceTypeName {
  // A name such as `oci:x` may also be a file name. If such a file exists, it takes precedence.
  if (/^(?:oci|docker-archive|nbds?(?:\+unix)?):/i.test(name) && existsSync(name)) return "file";
  const [type] = Object.entries<SourceType>(sourceTypes).find(([, { pattern }]) => pattern?.test(name)) ?? [];
  if (type !== undefined) return type === "http" ? urlKind : (type as SourceTypeName);
  const scheme = SCHEME.exec(name)?.[1]?.toLowerCase();
  if (scheme === undefined) return "file";
  throw new UsageError(
    `unsupported source scheme ${scheme}://; use a path, -, http(s)://, s3://, gs://, docker://, nbd:// or vi://`,
  );
}

/** @throws UsageError, SourceError, FormatError, Interrupted */
export async function openSource(name: string, options: SourceOptions, type = sourceTypeOf(name)): Promise<Source> {
  return await sourceTypes[type].open(name, withTrustedFiles(options));
}

/** Undefined unless the name refers to a virtual machine. @throws the same errors as `openSource` */
export async function listDisks(
  name: string,
  options: SourceOptions,
  type: SourceTypeName,
): Promise<DiskList | undefined> {
  const sourceType: SourceType = sourceTypes[type];
  return await sourceType.listDisks?.(name, withTrustedFiles(options));
}

/** Identifies the version of a remote image: a manifest's digest, or a hash of the server's validator. */
export async function sourceDigest(name: string, options: SourceOptions, type: SourceTypeName): Promise<string> {
  if (type === "registry") {
    const { manifestDigest } = await import("./oci/container-image.ts");
    return await manifestDigest(name, { ...withTrustedFiles(options), ...options.registry });
  }
  const source = await openSource(name, options, type);
  source.close();
  const version = source.download?.version;
  if (version !== undefined) return `sha256:${createHash("sha256").update(`${source.name} ${version}`).digest("hex")}`;
  throw new SourceError(
    "SOURCE_UNAVAILABLE",
    `${source.name} has neither ETag nor Last-Modified, so a new image cannot be detected`,
  );
}

function withTrustedFiles(options: SourceOptions): SourceOptions {
  const { http, env } = options;
  return { ...options, http: { ...http, trust: withTrustVariables(http.trust, env) } };
}
