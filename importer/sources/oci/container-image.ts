/**
 * A disk from a registry or an OCI archive: the file in a container image's `/disk` directory, or the blob of an OCI
 * artifact.
 *
 * Opening the source locates the disk, so errors in the image's structure appear then. The disk is streamed without a
 * copy, and the layer's or blob's digest is verified at the end of the stream.
 */
import { MEMBER_SELECTS } from "../../options.ts";
import { DEFAULT_DECODING, type DecodeOptions } from "../../../formats/codecs/codec.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import type { Warning } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { isArchiveName, leadingArchive } from "../../../formats/archives/member-names.ts";
import { listed, quoted } from "../../../formats/archives/shown-names.ts";
import { CountedStream } from "../../io/counted-stream.ts";
import { SourceError, UsageError } from "../../errors.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { closeOnFailure } from "../../system/or-interrupted.ts";
import { findBlob, hasOnlyTitledBlobs, isArtifact } from "./artifact.ts";
import { checkArchitecture, choosePlatform, goArchitecture, otherManifests } from "./choose-platform.ts";
import { findLogin, isDockerConfig } from "./docker-config.ts";
import { findDisk, type FoundDisk } from "./find-disk.ts";
import { MAX_CONFIG_LENGTH, NO_CONFIG, parseImageConfig, refuseBootc, type ImageConfig } from "./image-config.ts";
import type { ImageStore, StoredBlob } from "./image-store.ts";
import { isNotALayer, Layer } from "./layer.ts";
import type { Descriptor, ImageManifest } from "./manifest.ts";
import { layoutPaths, OciArchive, type ArchiveOptions } from "./oci-archive.ts";
import { parseImageReference, type ImageReference, type RegistryReference } from "./reference.ts";
import { RegistryStore } from "./registry-store.ts";
import { isSelected } from "./select-descriptor.ts";
import { tryStoredLogins } from "./stored-login.ts";
import type { RegistryLogin } from "./token-auth.ts";
import { VerifiedStream } from "./verified-stream.ts";
import { guestDiskIn, ignoredVolumes, matchLayer } from "./vm-artifact.ts";
import type { Source } from "../source.ts";
import { withAmbientCredentials } from "../ambient-credentials.ts";
import type { DownloadCopy } from "../../download/copy/download-copy.ts";
import type { Warnings } from "../../warnings.ts";

export interface ContainerImageOptions extends ArchiveOptions {
  /** Network settings. Basic credentials in them are used for the registry. */
  readonly http: HttpOptions;
  /** Default: the credentials in `http`, else those in the auth files that `env` points to. */
  readonly login?: RegistryLogin | undefined;
  /** If this is a pull secret (`.dockerconfigjson`), its credentials are used. */
  readonly pullSecret?: string | undefined;
  /** A GOARCH name such as `amd64`. Default: this machine's architecture, or any if the image has only one. */
  readonly architecture?: string | undefined;
  /** Skips certificate verification and allows plain HTTP. Default: as in `http`. */
  readonly insecure?: boolean;
  /** Selects one of several files: a name or path in an image, or a digest or annotation of a blob. */
  readonly member?: string | undefined;
  /** Selects a volume of a VM's artifact by its layer's annotations. */
  readonly layer?: Readonly<Record<string, string>> | undefined;
  /** Cancels opening. */
  readonly signal?: AbortSignal | undefined;
  readonly warnings?: Warnings | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Shared by a whole call, because sending a refused password again can lock its account. */
  readonly refusedLogins?: Map<string, SourceError>;
  /** If true, each blob is read with one GET. Set after range requests have failed in an earlier attempt. */
  readonly asOneStream?: boolean;
  /** Makes the download of an artifact's blob, or of an image's largest layer, resumable. */
  readonly copy?: DownloadCopy | undefined;
  /** For `manifestDigest`: take the registry's word, which costs no pull. */
  readonly asksHead?: boolean;
  /** How layers are decompressed. */
  readonly decoding?: DecodeOptions;
}

export interface ContainerImage extends Source {
  /** The `NAME=value` environment entries of the image's configuration, from which PVC labels are derived. */
  readonly environment: readonly string[];
}

/** The limit on the nesting of indexes. No real image nests them this deeply. */
const MAX_INDEXES = 4;

/**
 * @throws UsageError for an invalid reference; FormatError if the image has no disk, several disks, or none for the
 *   platform; SourceError if a request fails
 */
export async function openContainerImage(text: string, options: ContainerImageOptions): Promise<ContainerImage> {
  const reference = parseImageReference(text);
  if (reference.kind === "archive") return await openIn(OciArchive.open(reference, options), text, options);
  const given = givenLogin(reference, options);
  const open = async (login?: RegistryLogin): Promise<ContainerImage> =>
    await openIn(await openRegistry(reference, login, options), text, options);
  if (given !== undefined) return await open(given);
  return await withAmbientCredentials(
    () => tryStoredLogins(reference, options.env, open, options.refusedLogins),
    (accepted) => accepted?.result ?? open(),
    options,
  );
}

async function openIn(store: ImageStore, text: string, options: ContainerImageOptions): Promise<ContainerImage> {
  const reference = parseImageReference(text);
  return await closeOnFailure(store, options.signal, async () => {
    const { manifest, rootDigest, member, warnings } = await chooseManifest(store, options);
    const source = await openManifest(store, manifest, reference, { ...options, member });
    return {
      ...source,
      revision: [manifest.config, ...manifest.layers].map(({ digest }) => digest.text).join(),
      manifestDigest: rootDigest,
      selectedBy: member === undefined ? options.member : source.selectedBy,
      confirm: async () => [...warnings, ...((await source.confirm?.()) ?? [])],
      reopen: () => openContainerImage(text, { ...options, asOneStream: true }),
    };
  });
}

/** @throws UsageError, SourceError */
export async function manifestDigest(text: string, options: ContainerImageOptions): Promise<string> {
  const reference = parseImageReference(text);
  if (reference.kind === "archive") throw new UsageError("an image archive cannot be polled");
  const read = async (login?: RegistryLogin): Promise<string> => {
    const store = await openRegistry(reference, login, options);
    return await store.rootDigest(options.asksHead).finally(() => store.close());
  };
  const given = givenLogin(reference, options);
  const accepted = given === undefined ? await tryStoredLogins(reference, options.env, read) : undefined;
  return await (accepted?.result ?? read(given));
}

async function openRegistry(
  reference: RegistryReference,
  login: RegistryLogin | undefined,
  options: ContainerImageOptions,
): Promise<RegistryStore> {
  const { http, insecure = http.trust.insecure, asOneStream, signal } = options;
  return await RegistryStore.open(reference, { http, login, insecure, asOneStream, signal });
}

function givenLogin(reference: RegistryReference, options: ContainerImageOptions): RegistryLogin | undefined {
  const { http, login, pullSecret } = options;
  if (login !== undefined) return login;
  const auth = http.auth?.kind === "basic" ? http.auth : undefined;
  const config = [pullSecret, auth?.password].find((text) => text !== undefined && isDockerConfig(text));
  if (config === undefined) return auth === undefined ? undefined : { ...auth, kind: "password" };
  const finding = findLogin(config, reference, "the pull secret");
  if (finding === undefined || !("helper" in finding) || finding.login !== undefined) return finding?.login;
  throw new SourceError(
    "SOURCE_DENIED",
    `the pull secret refers to the credential helper ${quoted(finding.helper)}, which is not supported`,
    {
      remedy: "Create a secret that contains the password, e.g. with kubectl create secret docker-registry.",
    },
  );
}

interface ChosenManifest {
  readonly manifest: ImageManifest;
  readonly rootDigest: string;
  /**
   * The `member` option, which names the file to import. Undefined if the option was already used to select this
   * manifest from an index, so that it does not name a file.
   */
  readonly member: string | undefined;
  readonly warnings: readonly Warning[];
}

async function chooseManifest(store: ImageStore, options: ContainerImageOptions): Promise<ChosenManifest> {
  const warnings: Warning[] = [];
  let isMatched = false;
  const architecture = options.architecture ?? goArchitecture(process.arch);
  let manifest = await store.root();
  const { digest } = manifest;
  for (let indexes = 0; manifest.kind === "index"; indexes++) {
    if (indexes === MAX_INDEXES) {
      throw new FormatError(
        "FORMAT_OUT_OF_BOUNDS",
        `the image's indexes are nested more than ${MAX_INDEXES} levels deep`,
      );
    }
    const chosen = choosePlatform(manifest, architecture, options.member);
    warnings.push(...otherManifests(manifest, chosen, options.member));
    isMatched ||= options.member !== undefined && isSelected(chosen, options.member);
    manifest = await store.manifest(chosen.digest);
  }
  const { member } = options;
  const selectsBlob = member !== undefined && manifest.layers.some((blob) => isSelected(blob, member));
  return {
    manifest,
    rootDigest: digest ?? manifest.digest,
    member: isMatched && !selectsBlob ? undefined : member,
    warnings,
  };
}

async function openManifest(
  store: ImageStore,
  manifest: ImageManifest,
  reference: ImageReference,
  options: ContainerImageOptions,
): Promise<ContainerImage> {
  try {
    if (options.layer === undefined && !isArtifact(manifest))
      return await openImage(store, manifest, reference, options);
  } catch (error) {
    if (!isNotALayer(error) || !hasOnlyTitledBlobs(manifest)) throw error;
  }
  return await openArtifact(store, manifest, reference, options);
}

function decodingOf({ env, decoding }: ContainerImageOptions): DecodeOptions {
  const decoders = env["DECANT_DECODERS"] === "portable" ? "portable" : "auto";
  return decoding ?? { ...DEFAULT_DECODING, decoders };
}

async function openArtifact(
  store: ImageStore,
  manifest: ImageManifest,
  reference: ImageReference,
  options: ContainerImageOptions,
): Promise<ContainerImage> {
  const selectedBy = selectorsOf(options.member).find((one) => manifest.layers.some((blob) => isSelected(blob, one)));
  const { layer, member } = options;
  const descriptor = layer
    ? matchLayer(manifest, layer)
    : await findBlob(store, manifest, selectedBy ?? member, decodingOf(options));
  const { digest, size } = descriptor;
  const blob = await store.blob(descriptor, options.copy);
  const stream = new VerifiedStream(blob.stream, { digest, size, what: `blob ${digest.text}` });
  const source = imageSource(store, reference, { size, stream, config: NO_CONFIG, resumes: () => blob.resumes() });
  if ((layer ?? member) === undefined) options.warnings?.add(...ignoredVolumes(manifest, descriptor));
  return {
    ...source,
    selectedBy,
    guestDisk: guestDiskIn(descriptor),
  };
}

async function openImage(
  store: ImageStore,
  manifest: ImageManifest,
  reference: ImageReference,
  options: ContainerImageOptions,
): Promise<ContainerImage> {
  const config = parseImageConfig(await store.document(manifest.config, MAX_CONFIG_LENGTH));
  checkArchitecture(options.architecture, config.architecture);
  refuseBootc(config);
  const reading = new LayerReading(store, manifest, options);
  const { disk, selectedBy } = await findDiskOrArchive(reading, options);
  const total = reading.bytes + disk.rest;
  const source = imageSource(store, reference, {
    size: disk.size,
    stream: disk.stream,
    config,
    resumes: () => reading.resumes,
    transferred: () => ({ bytes: reading.bytes, total: Math.max(total, reading.bytes), waitedMs: reading.waitedMs }),
  });
  return { ...source, selectedBy, confirm: () => lowerLayerWarnings(disk) };
}

/**
 * The selectors to try for `member`: the whole name, then the archive that it begins with (`vm.ova` in
 * `vm.ova/d2.img`).
 */
function selectorsOf(member: string | undefined): string[] {
  return [member, leadingArchive(member ?? "")].filter((selector) => selector !== undefined);
}

/**
 * Finds the file that `member` selects. If the image has no such file but its only file is an archive, such as an OVA,
 * that archive is returned, since `member` may be inside it.
 */
async function findDiskOrArchive(
  reading: LayerReading,
  options: ContainerImageOptions,
): Promise<{ readonly disk: FoundDisk; readonly selectedBy?: string }> {
  const find = (member: string | undefined): Promise<FoundDisk> =>
    findDisk(reading.openers(), member, decodingOf(options));
  let missing: FormatError | undefined;
  for (const selectedBy of selectorsOf(options.member)) {
    try {
      return { disk: await find(selectedBy), selectedBy };
    } catch (error) {
      if (!(error instanceof FormatError) || error.code !== "FORMAT_UNRECOGNISED") throw error;
      missing ??= error;
    }
  }
  if (missing === undefined) return { disk: await find(undefined) };
  const disk = await find(undefined).catch(() => undefined);
  if (disk !== undefined && isArchiveName(disk.path)) return { disk };
  await disk?.stream.close();
  throw missing;
}

/**
 * Warns about other disks in the layers below the chosen disk. The import does not need those layers, so a failure to
 * read them is only a warning too.
 */
async function lowerLayerWarnings(disk: FoundDisk): Promise<Warning[]> {
  try {
    const others = await disk.disksBelow();
    if (others.length === 0) return [];
    const message = `chose ${quoted(disk.path)} as the disk, and ignored ${listed(others)} in lower layers`;
    return [{ code: "IMAGE_DISK_IGNORED", message, advice: MEMBER_SELECTS }];
  } catch (error) {
    if (!(error instanceof FormatError || error instanceof SourceError)) throw error;
    return [
      { code: "IMAGE_LAYER_UNCHECKED", message: `a lower layer was not checked for another disk: ${error.message}` },
    ];
  }
}

/** Opens layers, and sums their transfer statistics. */
class LayerReading {
  readonly #store: ImageStore;
  readonly #manifest: ImageManifest;
  readonly #decoding: DecodeOptions;
  readonly #copy: DownloadCopy | undefined;
  readonly #opened: { readonly blob: StoredBlob; readonly counted: CountedStream }[] = [];

  constructor(store: ImageStore, manifest: ImageManifest, options: ContainerImageOptions) {
    this.#store = store;
    this.#manifest = manifest;
    this.#copy = options.copy;
    this.#decoding = decodingOf(options);
  }

  /** Stored (compressed) bytes read so far. */
  get bytes(): number {
    return this.#opened.reduce((sum, { counted }) => sum + counted.bytes, 0);
  }

  get waitedMs(): number {
    return this.#opened.reduce((sum, { counted }) => sum + counted.waitedMs, 0);
  }

  get resumes(): number {
    return this.#opened.reduce((sum, { blob }) => sum + blob.resumes(), 0);
  }

  /** Functions that open each layer, the topmost layer first. */
  openers(): (() => Promise<Layer>)[] {
    const { layers } = this.#manifest;
    return layers.map((descriptor) => () => this.#open(descriptor)).toReversed();
  }

  async #open(descriptor: Descriptor): Promise<Layer> {
    const largest = this.#manifest.layers.reduce((most, layer) => (layer.size >= most.size ? layer : most));
    const blob = await this.#store.blob(descriptor, descriptor === largest ? this.#copy : undefined);
    const counted = new CountedStream(blob.stream);
    this.#opened.push({ blob, counted });
    return await Layer.open(counted, { descriptor, decoding: this.#decoding });
  }
}

interface OpenedDisk {
  readonly size: number;
  readonly stream: ByteStream;
  readonly config: ImageConfig;
  readonly resumes: () => number;
  readonly transferred?: NonNullable<Source["transferred"]>;
}

function imageSource(store: ImageStore, reference: ImageReference, disk: OpenedDisk): ContainerImage {
  const { size, stream, config, resumes, transferred } = disk;
  return {
    name: reference.name,
    path: reference.kind === "archive" ? reference.path : undefined,
    paths: () => (reference.kind === "archive" ? layoutPaths(reference) : []),
    size,
    file: undefined,
    environment: config.environment,
    resumes,
    ...(transferred === undefined ? {} : { transferred }),
    stream: () => stream,
    close: () => {
      void stream.close();
      store.close();
    },
  };
}
