/**
 * What all API functions share: validated options, cancellation, and the opening and cleanup of sources.
 */
import fs from "node:fs";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { fileURLToPath } from "node:url";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import type { Environment } from "../contract/config.ts";
import type { DownloadCopy } from "../download/copy/download-copy.ts";
import { UsageError, type SourceError } from "../errors.ts";
import type { HttpOptions } from "../http/http-options.ts";
import { systemClock } from "../http/timing/clock.ts";
import { pauseText } from "../contract/server-pause.ts";
import { isReconnecting, MIN_SHOWN_SECONDS, type ServerPause } from "../http/timing/outage.ts";
import { DirectReads } from "../io/direct-reads.ts";
import type { Pace } from "../io/random-access.ts";
import { throttledFile, throttledStream } from "../io/throttle.ts";
import { openReadable } from "../sources/readable.ts";
import { listDisks, openSource, sourceTypeOf, type SourceOptions, type SourceTypeName } from "../sources/registry.ts";
import { SourceLocks, type Locking } from "../sources/source-locks.ts";
import type { DiskList, Source } from "../sources/source.ts";
import { orInterrupted, throwIfInterrupted } from "../system/or-interrupted.ts";
import type { Resources } from "../system/resources.ts";
import { checkAccepted, checkOptions, type Rules } from "./check-options.ts";
import { checkCertificates, httpOptionsOf, netrcCredentials } from "./connection.ts";
import type { CommonOptions, ConvertOptions, ImageOptions, ImageSource } from "./types.ts";
import { chooseBudget, decoderChoice, outputsOf } from "./defaults.ts";
import type { Warnings } from "../warnings.ts";
import type { Wait } from "../waits.ts";

/** A path or URL that has yet to be opened, or a stream from the caller. */
export type PendingSource = string | Source;

/**
 * Takes ownership of `source` if it is a stream. Every API function calls this first, so that the stream is closed
 * whatever fails later.
 * @throws UsageError
 */
export function adoptSource(source: ImageSource, resources: Resources): PendingSource {
  if (typeof source === "string" || source instanceof URL) return pathOrUrl(source);
  if (Symbol.asyncIterator in Object(source)) return resources.use(openReadable(source));
  throw new UsageError("the source must be a path, a URL or a stream");
}

/** Converts a file URL to a path, and trims a remote URL. Other names are returned unchanged. @throws UsageError */
export function pathOrUrl(name: string | URL): string {
  const text = String(name);
  // A pasted URL often has surrounding white space; in a path, white space is part of the name.
  if (/^\s*(?:https?|docker|oras|oci):\/\//i.test(text)) return text.trim();
  if (!/^file:\/\//i.test(text)) return text;
  try {
    return fileURLToPath(text);
  } catch {
    throw new UsageError("the file URL does not name a local path", { remedy: "Write file:///absolute/path." });
  }
}

export function isVirtualMachine(source: PendingSource): boolean {
  return typeof source === "string" && sourceTypeOf(source) === "vddk";
}

/** For a front end that has its own credentials and budget, as the worker has. */
export interface SourceAccess {
  readonly decoding: DecodeOptions;
  /** The type of a name that must not choose its own, as a tenant's endpoint must not select a local file. */
  typeOf(name: string): SourceTypeName | undefined;
  /** Adds the front end's settings, just before a source is opened. */
  optionsFor(name: string, type: SourceTypeName, options: SourceOptions): SourceOptions;
}

export interface Overrides extends Partial<HttpOptions>, Pick<ImageOptions, "service" | "join" | "format"> {
  /** The option `snapshot` is meant for another source of the call, unless this one is a VM too. */
  readonly mayIgnoreSnapshot?: boolean;
  readonly allDisks?: boolean;
  /** The scope for the source's warnings. Default: a new one. */
  readonly scope?: Warnings;
  /** For a registry, whose download begins while it is opened. */
  readonly copy?: DownloadCopy | undefined;
}

export class Call {
  readonly access: SourceAccess | undefined;
  readonly options: ImageOptions & Pick<ConvertOptions, "checksum" | "checksumFile">;
  readonly resources: Resources;
  readonly signal: AbortSignal;
  readonly decoding: DecodeOptions;
  readonly warnings: Warnings;
  /** Whether to read the files that a local image refers to, and which extra directories may hold them. */
  readonly follows: boolean;
  readonly followDirs: readonly string[];
  readonly env: Environment;
  readonly #directReads: DirectReads | undefined;
  readonly #pace: Pace | undefined;
  readonly #http: HttpOptions;
  readonly #target: string | undefined;
  readonly #locks: SourceLocks[] = [];
  readonly #cancel = new AbortController();
  readonly #refusedLogins = new Map<string, SourceError>();
  /** When the remote source that is being opened was first asked. */
  #openingSince: number | undefined;

  /** @throws UsageError, Interrupted */
  constructor(
    options: ImageOptions & Pick<ConvertOptions, "directSource" | "scratch">,
    rules: Rules<CommonOptions>,
    resources: Resources,
    warnings: Warnings,
    target?: string,
    access?: SourceAccess,
  ) {
    checkOptions(options, rules);
    checkAccepted(options.accept);
    throwIfInterrupted(options.signal);
    this.options = options;
    this.access = access;
    this.warnings = warnings;
    this.followDirs = [options.followDir ?? []].flat();
    this.follows = options.follow ?? this.followDirs.length > 0;
    const invalid = this.followDirs.find((folder) => folder === "" || !fs.existsSync(`${folder}/`));
    if (invalid !== undefined) throw new UsageError(advise`${OPTION.followDir} ${invalid} is not a directory`);
    this.resources = resources;
    this.#target = target;
    this.#directReads = options.directSource === true ? new DirectReads(warnings) : undefined;
    // Unlike an abort listener, AbortSignal.any adds no listener to the caller's signal, which many calls may share.
    this.signal = AbortSignal.any([this.#cancel.signal, ...(options.signal === undefined ? [] : [options.signal])]);
    // oxlint-disable-next-line node/no-process-env -- the documented default of the option
    this.env = options.env ?? process.env;
    this.#http = httpOptionsOf(options, this.env);
    this.#pace = this.rateLimit?.pace(systemClock, this.signal);
    this.decoding = access?.decoding ?? {
      decoders: decoderChoice(this.env),
      ...chooseBudget(options, outputsOf(target, options.scratch)),
    };
  }

  get clientCertificate(): HttpOptions["clientCertificate"] {
    return this.#http.clientCertificate;
  }

  get rateLimit(): HttpOptions["rateLimit"] {
    return this.#http.rateLimit;
  }

  get isReconnecting(): boolean {
    return isReconnecting(this.#http.outage);
  }

  get serverPause(): ServerPause | undefined {
    return this.#http.outage?.pauses.values().next().value;
  }

  /** What the call waits for, other than a server's pause. */
  get wait(): Wait | undefined {
    const isSlow = performance.now() - (this.#openingSince ?? Infinity) >= MIN_SHOWN_SECONDS * 1000;
    return this.#http.outage?.waitingFor ?? (isSlow ? "the server to answer" : undefined);
  }

  get waitingFor(): string | undefined {
    const { serverPause } = this;
    return serverPause === undefined ? this.wait : pauseText(serverPause);
  }

  /**
   * Options for opening any file other than the call's first image. They turn off `join` (reading numbered pieces as
   * one file), because that option describes only the first image.
   */
  get withoutJoin(): Pick<ImageOptions, "join"> {
    return { join: this.options.join === undefined ? undefined : false };
  }

  /** The permission bits that all local files which this call has opened so far give to the group `gid`, and to others. */
  readonly sourceMode = (gid: number): number =>
    this.#locks
      .flatMap(({ rights }) => rights)
      // Another group has only the rights of others.
      .reduce((common, file) => common & (file.gid === gid ? file.mode : (file.mode & 0o7) * 0o11), 0o777);

  cancel(): void {
    this.#cancel.abort();
  }

  /** Opens a source, which is closed together with the call's resources. */
  async open(
    pending: PendingSource,
    overrides: Overrides = {},
    locking: Locking = this.options.forceShare === true ? "share" : "lock",
  ): Promise<Source> {
    const { service, join, format, allDisks, copy, mayIgnoreSnapshot, scope, ...http } = {
      scope: this.warnings.scope(),
      service: this.options.service,
      join: this.options.join,
      format: this.options.format,
      ...overrides,
    };
    if (this.options.snapshot !== undefined && mayIgnoreSnapshot !== true && !isVirtualMachine(pending)) {
      throw new UsageError(advise`${OPTION.snapshot} applies only to vi:// sources`, {
        remedy: "decant reads only an image's current state; qemu-img convert -l extracts a snapshot.",
      });
    }
    if (typeof pending !== "string") return this.#throttled(await this.#withSiblings(pending, join, scope));
    const type = this.access?.typeOf(pending) ?? sourceTypeOf(pending, service);
    const common = await this.sourceOptions(pending, type, http);
    const locks = new SourceLocks(locking);
    scope.watch(() => locks.warnings);
    this.#locks.push(locks);
    const options = {
      ...common,
      warnings: scope,
      isLocal: this.access === undefined,
      nbd: { format },
      registry: { ...common.registry, copy, pace: this.#pace },
      locks,
    };
    const isLocal = type === "file" || type === "stdin";
    if (!isLocal) this.#openingSince = performance.now();
    const opening = openSource(pending, options, type).finally(() => (this.#openingSince = undefined));
    const source = await orInterrupted(opening, this.signal, (late) => late.close());
    this.resources.use(source);
    const whole = await this.#withSiblings(source, join, scope, allDisks);
    // Other types of source apply the rate limit to their own connections.
    return isLocal ? this.#throttled(whole) : whole;
  }

  #throttled(source: Source): Source {
    const pace = this.#pace;
    if (pace === undefined) return source;
    return {
      ...source,
      file: source.file && throttledFile(source.file, pace),
      stream: () => throttledStream(source.stream(), pace),
    };
  }

  /** Lists the disks of a vSphere VM. Returns undefined for any other source. */
  async listDisks(pending: PendingSource): Promise<DiskList | undefined> {
    if (typeof pending !== "string" || !isVirtualMachine(pending)) return undefined;
    return await orInterrupted(listDisks(pending, await this.sourceOptions(pending, "vddk"), "vddk"), this.signal);
  }

  async sourceOptions(name: string, type: SourceTypeName, http: Partial<HttpOptions> = {}): Promise<SourceOptions> {
    const { netrcFile, region, architecture, member, snapshot, thumbprint } = this.options;
    const { env, signal, resources, decoding } = this;
    await checkCertificates(this.#http.trust);
    const auth = type === "http" || type === "vddk" ? netrcCredentials(name, netrcFile, env, this.warnings) : undefined;
    const options = {
      env,
      http: { ...this.#http, auth, ...http },
      signal,
      resources,
      directReads: this.#directReads,
      s3: { region },
      registry: { architecture, member, decoding, refusedLogins: this.#refusedLogins },
      vsphere: { member, snapshot, thumbprint },
    };
    return this.access?.optionsFor(name, type, options) ?? options;
  }

  /**
   * If the source is an OVF descriptor or the first of several numbered pieces, opens the files that belong with it.
   */
  async #withSiblings(source: Source, join: boolean | undefined, scope: Warnings, allDisks = false): Promise<Source> {
    const { path, file, directReads } = source;
    if (path?.isWellFormed() !== true || file === undefined) {
      if (join === true) throw new UsageError(advise`${OPTION.join} needs local files, which ${source.name} is not`);
      return source;
    }
    const { resources, follows, followDirs: folders, decoding } = this;
    const { member, configuration, checksum, checksumFile } = this.options;
    const files = { resources, target: this.#target, directReads, folders };
    const options = { ...files, member, configuration, join, allDisks, warnings: scope };
    const described =
      follows || (allDisks && this.options.follow !== false)
        ? await (await import("../sources/ovf-files.ts")).openOvfFiles(source, path, file, options)
        : undefined;
    if (described !== undefined || !(join ?? follows)) return described ?? source;
    const { joinPieces } = await import("../sources/numbered-pieces.ts");
    const hasChecksum = (checksum ?? checksumFile) !== undefined;
    return (await joinPieces(source, path, file, { ...options, hasChecksum, decoding })) ?? source;
  }
}
