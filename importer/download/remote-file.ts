/**
 * The state that all readers of a remote file share. It decides whether a response is still of the same version of the
 * file.
 *
 * A validator (ETag or date) is trusted only at the URL that sent it. If there is none, a resumed download fetches some
 * bytes again and compares them (see `continuity.ts`).
 */
import type { SourceError } from "../errors.ts";
import type { HttpResponse, GetRequest, HttpClient } from "../http/http-client.ts";
import type { SourceLocation } from "../http/request/source-location.ts";
import type { Representation } from "../http/response/representation.ts";
import {
  changed,
  checkRangeResponse,
  ignoresIfRange,
  RANGE_STATUSES,
  rangeHeaders,
  showsChange,
  sizeHint,
  type ByteRange,
} from "./continuation.ts";
import type { Sample } from "./overlap.ts";

/** What the importer does about a file that may have changed. */
interface ChangePolicy {
  /**
   * If true, a redirect to a different path than before fails the download. Otherwise the new URL is trusted if it
   * repeats bytes that were already received.
   */
  readonly refusesMoves?: boolean;
  /**
   * If set, all readers fail as soon as any response shows a different version. Even a response that began before the
   * change is unsafe, because the server may be reading a file that is being overwritten. With `of-size`, which is for
   * content that has its own checksums, only a different size counts as a different version.
   */
  readonly refusesChanges?: boolean | "of-size";
  /**
   * If true, a response with the same strong ETag but a different date is trusted if it repeats bytes that were already
   * received.
   */
  readonly allowsOtherDates?: boolean;
}

/** What else guards the import against a changed file. */
export interface Safeguards {
  /** The user has given a checksum. */
  readonly hasChecksum: boolean;
  /** The source supplies a digest of its own. */
  readonly hasDigest: boolean;
  readonly canRestart: boolean;
  readonly isRetry?: boolean;
  /** An earlier attempt saw a change too, so the servers may just disagree on the date. */
  readonly sawChange?: boolean;
}

export class RemoteFile {
  readonly client: HttpClient;
  /** When the first response was sent, by the server's clock. */
  readonly startedMs: number;
  /** The most recent URL, after redirects, that is known to serve the version of the file that is being downloaded. */
  location: SourceLocation;
  /**
   * The version that responses must match. If it has no validator, a caller that reads a range must know by other means
   * that the content is unchanged.
   */
  representation: Representation;
  #policy: ChangePolicy = {};
  /** How often a body was interrupted or stalled, and then resumed. */
  resumes = 0;
  /**
   * Recently received non-zero bytes. If no ETag or date proves the file unchanged, they are fetched again and
   * compared.
   */
  sample: Sample | undefined;
  /**
   * True if the response stated no length and its connection ended without TLS's close_notify, so it may be truncated.
   */
  mayBeCut = false;
  /** True if a response on an extra connection showed a different version, even if the download continued. */
  wasSeenChanged = false;
  /**
   * True if the download was resumed without a validator (ETag or date). It may then mix two versions of the file, even
   * though the bytes that were compared at the resume point matched.
   */
  wasJoinedUnvalidated = false;
  #change: SourceError | undefined;
  /** True if the server answers If-Range with the whole file although the file is unchanged. */
  #ignoresIfRange = false;

  constructor(client: HttpClient, location: SourceLocation, representation: Representation, startedMs = 0) {
    this.client = client;
    this.location = location;
    this.representation = representation;
    this.startedMs = startedMs;
  }

  /** Set once a response has shown that the file was written during the download. */
  get change(): SourceError | undefined {
    return this.#change;
  }

  /** Whether a different ETag or date fails the download. */
  get comparesValidators(): boolean {
    return this.#policy.refusesChanges === true;
  }

  /** Sets how the download reacts to signs that the file has changed on the server. */
  expectChanges({ hasChecksum, hasDigest, canRestart, isRetry = false, sawChange = isRetry }: Safeguards): void {
    this.#policy = {
      // A redirect to a new path may lead to another version of the file, so a first attempt without a checksum refuses
      // it. A retry compares a sample of bytes instead, so that a server whose paths keep changing can still be read.
      refusesMoves: !isRetry && !hasChecksum,
      // Fail at the first sign of a change only if there is no checksum or digest. Either would later detect a mix of
      // bytes from two versions of the file.
      refusesChanges: !hasChecksum && !hasDigest && canRestart,
      allowsOtherDates: isRetry && sawChange,
    };
  }

  /** The content's own checksums detect a mix of two versions, so from now on only a different size is a change. */
  trustContentChecksums(): void {
    if (this.comparesValidators) this.#policy = { ...this.#policy, refusesChanges: "of-size" };
  }

  /** Returns a copy for reading bytes that the caller checks itself. The copy has `refusesChanges` turned off. */
  copy(location: SourceLocation, representation = this.#expectedIfCompared): RemoteFile {
    const copy = new RemoteFile(this.client, location, representation, this.startedMs);
    copy.#policy = { ...this.#policy, refusesChanges: false };
    copy.#ignoresIfRange = this.#ignoresIfRange;
    return copy;
  }

  /**
   * Whether the ETag or date alone can prove that a response is of the expected version, without comparing bytes.
   * @param location where the response came from
   */
  isValidated(location: SourceLocation, requested: URL): boolean {
    const hasValidator = this.representation.validator !== undefined && !this.#ignoresDates;
    return hasValidator && location.current.href === requested.href;
  }

  /**
   * Requests a range of the expected version of the file. The caller must `check` the response.
   * @throws SourceError, Interrupted
   */
  async request(
    location: SourceLocation,
    range: ByteRange,
    request: Pick<GetRequest, "policy" | "signal">,
  ): Promise<HttpResponse> {
    const isConditional = !this.#ignoresIfRange;
    const headers = rangeHeaders(range, isConditional ? this.representation.validator : undefined);
    const response = await this.client.get(location, { ...request, headers, statuses: RANGE_STATUSES, isBulk: true });
    if (request.policy === "optional") this.#noteChange(response, location);
    else if (isConditional && ignoresIfRange(response, this.representation)) {
      response.body.close();
      this.#ignoresIfRange = true;
      return await this.request(location, range, request);
    }
    return response;
  }

  /**
   * @param isCompared the range overlaps bytes that were already received, which the caller compares
   * @returns the offset at which the response ends
   * @throws SourceError unless the response holds the requested range of this version
   */
  check(response: HttpResponse, range: ByteRange, location: SourceLocation, isCompared: boolean): number {
    const expected = isCompared ? this.#expectedIfCompared : this.representation;
    const { end, total } = checkRangeResponse(response, range, expected, location, !this.#ignoresIfRange);
    this.representation = { ...this.representation, size: total };
    return end;
  }

  /**
   * Runs a request. With `refusesMoves`, fails if the request is now redirected to a different path than before. The
   * new path may hold another release even if its ETag matches: an ETag is valid for one resource only (RFC 9110,
   * 8.8.1), and nginx gives two files of equal size and date the same ETag.
   *
   * Some servers redirect every request to a new path, which is not a move. To tell the cases apart, the request is
   * repeated, and fails only if it reaches the same new path again.
   * @param request may be run twice, and must then close its first response
   */
  async withoutMove<T>(location: SourceLocation, request: () => Promise<T>): Promise<T> {
    const before = location.resource;
    const result = await request();
    const { resource } = location;
    if (resource === before || this.#policy.refusesMoves !== true) return result;
    location.pin(location.first, true);
    const again = await request();
    if (location.resource === resource)
      throw changed(location, "it now redirects to another location", { moved: true });
    if (location.resource !== before) this.#policy = { ...this.#policy, refusesMoves: false };
    return again;
  }

  get #ignoresDates(): boolean {
    const { validator, etag, lastModified } = this.representation;
    return this.#policy.allowsOtherDates === true && lastModified !== undefined && validator === (etag ?? null);
  }

  /**
   * The version that a response must match if its bytes are also compared with bytes received earlier. With
   * `allowsOtherDates`, the date may be ignored.
   */
  get #expectedIfCompared(): Representation {
    return this.#ignoresDates ? { ...this.representation, lastModified: undefined } : this.representation;
  }

  /**
   * Records whether the response shows that the file has changed. Throwing would not be enough, because errors on a
   * download's additional connections are ignored.
   */
  #noteChange(response: HttpResponse, location: SourceLocation): void {
    const { refusesChanges = false } = this.#policy;
    if (refusesChanges === false || location.resource !== this.location.resource) return;
    this.wasSeenChanged ||= showsChange(response, this.representation, this.startedMs);
    if (showsChange(response, this.representation, this.startedMs, refusesChanges === "of-size"))
      this.#change ??= changed(
        location,
        "another request found another version",
        sizeHint(response, this.representation),
      );
  }
}
