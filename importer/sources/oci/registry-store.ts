/**
 * A registry client, following the OCI distribution specification ("Pulling manifests", "Pulling blobs").
 *
 * Plain HTTP is allowed only for a local or insecure registry, and https is tried first unless the reference has
 * `http://`. Blobs are often redirected to other hosts, which do not get the token (see redirects.ts). Interrupted blob
 * downloads are resumed.
 */
import { advise } from "../../../formats/remedy.ts";
import { JOB_CREDENTIALS } from "../../options.ts";
import { SourceError } from "../../errors.ts";
import { readDocument, type Document } from "../../http/document.ts";
import { HttpClient } from "../../http/http-client.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import type { DownloadCopy } from "../../download/copy/download-copy.ts";
import { Download } from "../../download/download.ts";
import { ResumingReader } from "../../download/resuming-reader.ts";
import { closeOnFailure } from "../../system/or-interrupted.ts";
import { checkContent, parseContentDigest, type ContentDigest } from "./content-digest.ts";
import type { ImageStore, StoredBlob } from "./image-store.ts";
import { arrayAt, asObject, parseObject, textAt } from "./json-object.ts";
import {
  MANIFEST_TYPES,
  MAX_MANIFEST_LENGTH,
  parseManifest,
  type Descriptor,
  type ImageIndex,
  type ImageManifest,
} from "./manifest.ts";
import type { RegistryReference } from "./reference.ts";
import { TokenAuth, type RegistryLogin } from "./token-auth.ts";

export interface RegistryOptions {
  readonly http: HttpOptions;
  readonly login: RegistryLogin | undefined;
  /** Skips certificate verification and allows plain HTTP. */
  readonly insecure: boolean;
  /** If true, each blob is read with one GET. Set after range requests have failed in an earlier attempt. */
  readonly asOneStream?: boolean | undefined;
  /** Cancels opening. */
  readonly signal?: AbortSignal | undefined;
}

/** Statuses whose body is read, since errors come with a JSON document. */
const STATUSES = [200, 400, 401, 403, 404];

const ACCEPT = { Accept: MANIFEST_TYPES.join(", ") };

export class RegistryStore implements ImageStore {
  readonly #reference: RegistryReference;
  readonly #client: HttpClient;
  /** Blobs are verified by their digests, so they may be redirected to plain http. Manifests may not. */
  readonly #blobClient: HttpClient;
  readonly #origin: string;
  readonly #asOneStream: boolean;

  private constructor(
    reference: RegistryReference,
    { http, auth, origin, asOneStream }: { http: HttpOptions; auth: TokenAuth; origin: string; asOneStream: boolean },
  ) {
    this.#reference = reference;
    this.#client = new HttpClient({ ...http, asRegistry: true }, undefined, auth);
    this.#blobClient = new HttpClient({ ...http, asRegistry: true, allowsDowngrade: true }, undefined, auth);
    this.#origin = origin;
    this.#asOneStream = asOneStream;
  }

  /** @throws SourceError if https does not work and plain http is not allowed */
  static async open(reference: RegistryReference, options: RegistryOptions): Promise<RegistryStore> {
    const { login, insecure, asOneStream = false } = options;
    const http = insecure ? { ...options.http, trust: { ...options.http.trust, insecure } } : options.http;
    const allowsPlain = insecure || isThisMachine(reference.host);
    const hostname = reference.host.replace(/:\d+$/, "").toLowerCase();
    const access = { hostname, repository: reference.repository, login, allowsPlain, header: undefined };
    const auth = new TokenAuth(access, http);
    // This client only finds out whether the registry speaks https or http, so it sends no credentials.
    const probing = new HttpClient({ ...http, auth: undefined, asRegistry: true });
    const scheme = await closeOnFailure(probing, options.signal, async () =>
      !allowsPlain ? "https" : reference.isPlain ? "http" : await detectScheme(probing, reference.host),
    );
    probing.close();
    return new RegistryStore(reference, { http, auth, origin: `${scheme}://${reference.host}`, asOneStream });
  }

  async root(): Promise<ImageIndex | ImageManifest> {
    const { tag, digest } = this.#reference;
    return digest === undefined ? await this.#manifest(tag ?? "latest") : await this.manifest(digest);
  }

  async manifest(digest: ContentDigest): Promise<ImageIndex | ImageManifest> {
    return await this.#manifest(digest.text, digest);
  }

  async document({ digest, size }: Descriptor, maxLength: number): Promise<Uint8Array> {
    const what = `blob ${digest.text}`;
    if (size > maxLength)
      throw new SourceError("SOURCE_UNAVAILABLE", `${what} has ${size} bytes, more than ${maxLength}`);
    const reading = readDocument(this.#blobClient, this.#blobLocation(digest), { statuses: [200] }, maxLength);
    const response = await reading.catch((error: unknown) => Promise.reject(this.#blobFailure(error, digest)));
    checkContent(response.bytes, digest, what);
    return response.bytes;
  }

  async blob({ digest }: Descriptor, copy?: DownloadCopy): Promise<StoredBlob> {
    const location = this.#blobLocation(digest);
    try {
      const first = await ResumingReader.open(this.#blobClient, location);
      const download = new Download(first);
      const reading = { body: first, identities: [[digest.text]], isVerified: true, asOneStream: this.#asOneStream };
      // `inOrder` may fetch several ranges at once, but delivers the bytes in order, as the digest requires.
      const stream = (await copy?.read(download, reading)) ?? download.inOrder(reading);
      return { stream, resumes: () => first.file.resumes };
    } catch (error) {
      throw this.#blobFailure(error, digest);
    }
  }

  close(): void {
    this.#client.close();
    this.#blobClient.close();
  }

  /** The digest of the manifest or index that the reference currently points to. */
  async rootDigest(asksHead = false): Promise<string> {
    const { tag = "latest", digest } = this.#reference;
    const version = digest?.text ?? tag;
    const stated = asksHead ? await this.#statedDigest(version) : undefined;
    return stated ?? parseManifest(await this.#manifestBytes(version, digest)).digest;
  }

  /** Undefined unless a HEAD gives a digest of the kind that `parseManifest` computes. A GET then explains any refusal. */
  async #statedDigest(version: string): Promise<string | undefined> {
    const request = { method: "HEAD", headers: ACCEPT, statuses: [...STATUSES, 405, 501] } as const;
    const { status, headers, body } = await this.#client.send(this.#location(`manifests/${version}`), request);
    body.close();
    const digest = parseContentDigest(headers.get("docker-content-digest") ?? "");
    return status === 200 && digest?.algorithm === "sha256" ? digest.text : undefined;
  }

  async #manifest(version: string, digest?: ContentDigest): Promise<ImageIndex | ImageManifest> {
    return parseManifest(await this.#manifestBytes(version, digest));
  }

  async #manifestBytes(version: string, digest?: ContentDigest): Promise<Uint8Array> {
    const location = this.#location(`manifests/${version}`);
    const request = { headers: ACCEPT, statuses: STATUSES };
    const response = await readDocument(this.#client, location, request, MAX_MANIFEST_LENGTH);
    if (response.status !== 200) throw this.#failure(`manifest ${version}`, response);
    if (digest !== undefined) checkContent(response.bytes, digest, `manifest ${version}`);
    return response.bytes;
  }

  #blobLocation(digest: ContentDigest): SourceLocation {
    return this.#location(`blobs/${digest.text}`);
  }

  #location(path: string): SourceLocation {
    return SourceLocation.parse(`${this.#origin}/v2/${this.#reference.repository}/${path}`);
  }

  /** Builds the error for a failed registry request, worded as in KubeVirt's CDI because its users know that text. */
  #failure(what: string, { status, bytes }: Document): SourceError {
    const where = `${this.#reference.registry}/${this.#reference.repository}`;
    const message = `reading ${what} in ${where}: ${reasonIn(bytes) ?? `the registry returned ${status}`}`;
    const context = { status };
    if (status === 404) {
      return new SourceError("SOURCE_NOT_FOUND", message, {
        remedy: "Check the name and the tag of the image.",
        context,
      });
    }
    if (status === 400) return new SourceError("SOURCE_UNAVAILABLE", message, { context });
    return new SourceError("SOURCE_DENIED", message, {
      remedy: advise`Check the credentials (${{ local: "docker login", job: JOB_CREDENTIALS, pod: "secretRef" }}) and the image name: registries also deny access to images that do not exist.`,
      context,
    });
  }

  /** Rewords the generic HTTP error in terms of the registry. */
  #blobFailure(error: unknown, digest: ContentDigest): unknown {
    if (!(error instanceof SourceError)) return error;
    const { status, mirror, proxy, via, tokenService } = error.context;
    if ((mirror ?? proxy ?? via ?? tokenService) !== undefined) return error;
    if (status !== 401 && status !== 403 && status !== 404) return error;
    const headers = { get: () => null };
    return this.#failure(`blob ${digest.text}`, { status, headers, bytes: new Uint8Array(0) });
  }
}

/** Whether the registry is on loopback, in which case Docker also allows it to be unencrypted. */
function isThisMachine(host: string): boolean {
  return /^(?:localhost|127\.\d{1,3}\.\d{1,3}\.\d{1,3}|\[::1\])(?::\d+)?$/.test(host);
}

/** Chooses plain http if the port does not speak TLS, or if https is unreachable and http answers, as on port 80. */
async function detectScheme(client: HttpClient, host: string): Promise<"https" | "http"> {
  const probe = async (scheme: "https" | "http", repeats: boolean): Promise<typeof scheme> => {
    const response = await client.send(SourceLocation.parse(`${scheme}://${host}/v2/`), {
      method: "GET",
      statuses: STATUSES,
      repeats,
    });
    response.body.close();
    return scheme;
  };
  const probeBoth = (repeats: boolean): Promise<"https" | "http"> =>
    probe("https", repeats).catch(async (error: unknown) => {
      if (!(error instanceof SourceError)) throw error;
      if (NO_TLS.includes(String(error.context.reason))) return "http" as const;
      // Do not fall back to http if `host` names a port, because http would connect to the port that has just failed.
      // The exception is a proxy's failure, which says nothing about that port.
      if ((/:\d+$/.test(host) && error.context.proxy !== true) || error.code === "SOURCE_TLS") throw error;
      return await probe("http", false).catch(() => Promise.reject(error));
    });
  // Try both schemes without retries first, so that a closed port 443 does not delay the fallback to http.
  return await probeBoth(false).catch(() => probeBoth(true));
}

/** OpenSSL's errors for a plain-text response. */
const NO_TLS: readonly string[] = ["ERR_SSL_WRONG_VERSION_NUMBER", "ERR_SSL_PACKET_LENGTH_TOO_LONG", "EPROTO"];

/** The registry's error code, in lower case with spaces. Its message is untrusted and not used. */
function reasonIn(bytes: Uint8Array): string | undefined {
  try {
    const first = asObject(arrayAt(parseObject(bytes, "the response"), "errors")?.[0]);
    const code = first === undefined ? undefined : textAt(first, "code");
    if (code === undefined || !/^[A-Z][A-Z_]{2,40}$/.test(code)) return undefined;
    return code.toLowerCase().replaceAll("_", " ");
  } catch {
    return undefined;
  }
}
