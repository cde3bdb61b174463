/**
 * The download of one file, which begins with a GET for the whole file (the "first GET"). The file can then be read in
 * order or by random access. An archive's index can also be read while the archive is streamed.
 *
 * decant keeps one response open, and renews it every 15 s while it is idle, so that a download survives the expiry of
 * its signed URL. Only one range is requested until the server answers it, since a caching proxy that lacks the file
 * fetches all of it for each request. resuming-reader.ts decides when a body is complete, remote-file.ts whether a
 * response has the same version of the file, and continuity.ts compares bytes if the server sends no validator.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { SourceError } from "../errors.ts";
import { proxyFor } from "../network/proxies.ts";
import { mayPass } from "../http/failure.ts";
import { mayExpire } from "../http/request/signed-url.ts";
import { versionOf } from "../http/response/representation.ts";
import { isSlowDown, MAX_ATTEMPTS } from "../http/timing/retry-delay.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { CachedAccess, type UncachedAccess } from "./cached-access.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import { Connections } from "./connections.ts";
import { DownloadStream } from "./download-stream.ts";
import { Downloader } from "./downloader.ts";
import type { RemoteFile } from "./remote-file.ts";
import { ATTEMPTS_IF_FORBIDDEN, ResumingReader } from "./resuming-reader.ts";

/** A smaller file is read with a single GET, because range requests would not pay off. */
const MIN_LENGTH_FOR_RANGES = 4 * MIB;

/** How a file is read in order. */
export interface Reading {
  /** The body of the initial request for the whole file, from its first byte. */
  readonly body: ByteStream;
  /** A checksum or digest of the whole file will be verified, so ETags and dates are not needed. */
  readonly isVerified: boolean;
  /** Range requests failed in an earlier attempt. */
  readonly asOneStream: boolean;
}

export class Download {
  readonly file: RemoteFile;
  readonly openedMs: number;
  /** The file's size according to the first response. */
  readonly size: number | undefined;
  /** True if the server never serves a partly written file, as is the case for object stores. */
  readonly isAtomic: boolean;
  /** Whether the import relies on range requests. If it then fails, a retry with a single GET may still succeed. */
  usesRanges = false;
  /** True if range requests were given up after a transient error. The server may support them nevertheless. */
  mayHaveRanges = false;
  readonly #isLocked: boolean;
  readonly #first: ResumingReader;
  readonly #limit: ConnectionLimit;
  #connections: Connections | undefined;
  #downloader: Downloader | undefined;
  #index: RandomAccess | undefined;

  /** @param isLocked the file cannot change during the download, so ranges need no validator */
  constructor(first: ResumingReader, isAtomic = false, isLocked = false) {
    this.#isLocked = isLocked;
    this.isAtomic = isAtomic;
    this.size = first.file.representation.size;
    this.#first = first;
    this.file = first.file;
    this.#limit = new ConnectionLimit(first.file.client.clock);
    this.openedMs = first.file.client.clock.now();
  }

  /**
   * Whether range requests should work, judging by the headers alone: the size is known, there is a validator, and
   * Accept-Ranges is not `none`.
   */
  get hasRanges(): boolean {
    const { size, validator, ranges } = this.file.representation;
    return size !== undefined && (validator !== undefined || this.#isLocked) && ranges !== "none";
  }

  /** The caller needs only the start of the file. */
  get isPartial(): boolean {
    return this.file.client.options.firstLength !== undefined;
  }

  /**
   * Whether range requests should work and the file is large enough to gain from them. False for a signed URL that may
   * expire during the download: an open response survives the expiry, but new range requests would fail.
   */
  get prefersRanges(): boolean {
    const { location, client } = this.file;
    if (!this.hasRanges || this.#size < MIN_LENGTH_FOR_RANGES) return false;
    return this.isPartial || !mayExpire(location.first, this.#size, client.clock.now());
  }

  /** The file's age at the first response; undefined without a date. */
  get ageMs(): number | undefined {
    const ageMs = this.file.startedMs - Date.parse(this.file.representation.lastModified ?? "");
    return Number.isNaN(ageMs) ? undefined : ageMs;
  }

  /** A string that changes when the file on the server does; undefined if the response headers identify no version. */
  get version(): string | undefined {
    return this.#first.headers.get("x-goog-generation") ?? versionOf(this.file.representation);
  }

  get contentEncoding(): string | null {
    return this.#first.headers.get("content-encoding");
  }

  /** Time spent waiting for data that is read by random access. */
  get waitedMs(): number {
    return this.#connections?.meter.readingMs ?? 0;
  }

  /** Reads the file in order, over several connections once they prove faster. */
  inOrder({ body, asOneStream }: Reading): ByteStream {
    if (asOneStream || this.#isSingle) return body;
    this.usesRanges = true;
    return new DownloadStream((this.#downloader = new Downloader(this.#connect(body), this.#size)));
  }

  /**
   * Why a later process could not continue this download, if anything prevents it. One byte is requested to find out,
   * because Accept-Ranges is optional and may be wrong. The response also tells a size that the first GET left open.
   */
  async obstacleToResuming(reading: Reading, attempt = 1): Promise<string | undefined> {
    const { isVerified } = reading;
    const { file } = this;
    const noRanges = "the server does not support range requests";
    if (file.representation.ranges === "none") return noRanges;
    // Its ranges would refer to the file before that compression.
    if (this.size === undefined && this.contentEncoding !== null)
      return "the server compresses the file as it sends it";
    const trial = isVerified ? this.#unvalidated : file.copy(file.location);
    const reader = new ResumingReader(trial, 0, 1);
    reader.isOptional = true;
    try {
      if (file.client.options.maxConnections !== 1 && !this.#limit.isPaused) await reader.readAll();
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      if (error.context.rangeIgnored === true) return noRanges;
      if (mayBeAllowedSoon(error, attempt)) {
        await file.client.wait(attempt);
        return await this.obstacleToResuming(reading, attempt + 1);
      }
      if (isSlowDown(error)) this.#limit.noteFailure(error, 0, 0);
      if (!mayPass(error)) return `a range request failed: ${error.message}`;
    }
    if (!isVerified && file.representation.validator === undefined)
      return "there is no checksum, and the server sends neither a strong ETag nor a date that is a minute old";
    const { size } = trial.representation;
    file.representation = { ...file.representation, size };
    return size === undefined ? "the server does not state the file's size" : undefined;
  }

  /**
   * Reads a range before the file is read in order.
   * @returns the number of bytes, or undefined if the server refuses it in a reading `asOneStream`
   * @throws SourceError, Interrupted
   */
  async sample(
    into: Uint8Array,
    offset: number,
    { body, isVerified, asOneStream }: Reading,
  ): Promise<number | undefined> {
    const connections = this.#connect(body, isVerified ? this.#unvalidated : this.file);
    connections.keepsFirstGet = asOneStream;
    this.usesRanges = true;
    try {
      return await this.#access(connections).readAt(into, offset);
    } catch (error) {
      if (asOneStream && error instanceof SourceError) return undefined;
      throw error;
    }
  }

  /** Like `inOrder`, from any offset. The file's size must be known. */
  async from(start: number, { body, asOneStream }: Reading): Promise<DownloadStream> {
    const isSingle = asOneStream || this.#isSingle;
    this.usesRanges ||= !isSingle;
    const downloader = (this.#downloader = new Downloader(this.#connect(body), this.#size, isSingle));
    if (start > 0) await downloader.moveTo(start);
    return new DownloadStream(downloader, start);
  }

  /**
   * Tries to open the file for random access, while the first GET, which requests the whole file, stays open as a
   * fallback.
   * @param head the first bytes of the file, which have already been read
   * @param body the whole body of the first GET, including `head`
   * @param use reads from the file; while `isOnTrial` is true, its reads use only extra connections
   * @param waitsForRanges retry transient failures, even if that closes the first GET
   * @returns undefined if range requests fail; `body` is then untouched
   */
  async tryRanges<T>(
    { head, stream: body }: { readonly head: Uint8Array; readonly stream: ByteStream },
    use: (file: CachedAccess, isOnTrial: boolean) => Promise<T>,
    waitsForRanges = false,
  ): Promise<T | undefined> {
    const connections = this.#connect(body);
    const downloader = (this.#downloader = new Downloader(connections, this.#size));
    const file = new CachedAccess({ ...this.#access(connections), downloader }, head);
    connections.keepsFirstGet = true;
    for (let attempt = 1; ; attempt++) {
      try {
        const result = await use(file, connections.keepsFirstGet);
        if (this.isPartial) this.#first.disconnect();
        connections.keepsFirstGet = false;
        this.usesRanges = true;
        return result;
      } catch (error) {
        if (!(error instanceof SourceError) || !connections.keepsFirstGet) throw error;
        if (this.file.change !== undefined) throw this.file.change;
        const asksAgain = mayBeAllowedSoon(error, attempt);
        if (waitsForRanges ? !mayPass(error) && !asksAgain : error.context.transient !== true) return undefined;
        // The range request may have failed because the first GET is still open: a server that allows only one
        // connection answers other requests with 503, or not at all.
        if ((attempt > 1 && !asksAgain) || error.context.stalled === true || this.#limit.isPaused) {
          // A 500 does not suggest range support: servers without it often answer every range request with 500.
          this.mayHaveRanges = !waitsForRanges && error.context.status !== 500;
          if (!waitsForRanges) return undefined;
          [connections.keepsFirstGet, this.usesRanges] = [false, true];
        }
        await this.file.client.wait(attempt);
        this.#limit.reset();
      }
    }
  }

  /**
   * Whether the server answers a range request within a few attempts, after earlier range requests have failed. The
   * initial request for the whole file stays open.
   */
  async servesRangeAgain(): Promise<boolean> {
    const connections = this.#connect(this.#first);
    for (let attempt = 1; attempt < MAX_ATTEMPTS && !this.#limit.isPaused; attempt++) {
      await this.file.client.wait(attempt);
      this.#limit.reset();
      const refusal = await connections.probe({ offset: this.#size - 1, length: 1 }, () => Promise.resolve());
      if (refusal?.context.transient !== true || refusal.context.stalled === true) return refusal === undefined;
    }
    return false;
  }

  /**
   * Opens random access alongside the stream, to read an archive's index at the end of the file. The caller must
   * compare what it reads with the stream.
   * @param need how much the caller depends on the index. With `optional`, the file must have a validator. With
   *   `required`, a read may close the stream's connection. `preferred` becomes `required` after a transient failure.
   * @param isOneStream range requests failed in an earlier attempt, so `preferred` never becomes `required`
   * @returns undefined if the server has no ranges, or refuses range requests permanently while `need` is `preferred`
   * @throws SourceError
   */
  async openRandomAccess(
    need: "required" | "preferred" | "optional" | "free",
    isOneStream = false,
  ): Promise<RandomAccess | undefined> {
    if (need === "free" || this.#size === 0 || this.file.representation.ranges === "none") return undefined;
    if (need === "optional" && !this.hasRanges) return undefined;
    // Unless `need` is `optional`, ETags and dates are ignored, because servers behind a load balancer may disagree on
    // them. That is safe because these reads fetch only an archive's index: if it belongs to another version of the
    // file, the archive's checksums do not match.
    const connections = this.#connect(this.#first, need === "optional" ? this.file : this.#unvalidated);
    connections.keepsFirstGet = need !== "required";
    const file = (this.#index ??= new CachedAccess(this.#access(connections), new Uint8Array(0)));
    try {
      await file.readAt(new Uint8Array(1), file.size - 1);
      return file;
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      if (error.context.rangeIgnored === true) return undefined;
      if (need !== "preferred") throw error;
      if (error.context.transient !== true || isOneStream) return undefined;
      this.usesRanges = true;
      return await this.openRandomAccess("required");
    }
  }

  close(): void {
    this.#downloader?.close();
    this.#connections?.close();
    this.#first.close();
  }

  get #size(): number {
    return this.file.representation.size ?? 0;
  }

  /** One connection is enough for the start of a file or under a rate limit, and proxies cache a whole GET best. */
  get #isSingle(): boolean {
    const { rateLimit, proxies, maxConnections } = this.file.client.options;
    const isProxied = proxyFor(this.file.location.current, proxies) !== undefined;
    return !this.prefersRanges || this.isPartial || rateLimit !== undefined || isProxied || maxConnections === 1;
  }

  /** The file without its ETag and date, for bytes that a checksum covers. */
  get #unvalidated(): RemoteFile {
    const { location, representation } = this.file;
    return this.file.copy(location, {
      ...representation,
      validator: undefined,
      etag: undefined,
      lastModified: undefined,
    });
  }

  #connect(body: ByteStream, file = this.file): Connections {
    return (this.#connections ??= new Connections(this.#first, body, this.#size, file, this.#limit));
  }

  #access(connections: Connections): UncachedAccess {
    const size = this.#size;
    return {
      size,
      spec: { name: this.file.location.name, size, remote: true },
      async readAt(into, offset, isOptional) {
        const length = Math.max(0, Math.min(into.length, size - offset));
        if (length > 0) await connections.readAt(into.subarray(0, length), offset, isOptional);
        return length;
      },
      close: () => this.close(),
    };
  }
}

/** A mirror that limits connections may answer 403. So does a used one-time link, whose first GET must stay open. */
function mayBeAllowedSoon({ context }: SourceError, attempt: number): boolean {
  return context.status === 403 && attempt < ATTEMPTS_IF_FORBIDDEN;
}
