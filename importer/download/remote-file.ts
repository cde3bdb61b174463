/**
 * One version of a file on a server, as all its readers share it. It decides whether a response is still of that version.
 *
 * A validator is trusted only at the URL that sent it. Without one,  `Continuity` compares bytes.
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
} from "./continuation.ts";
import type { ByteRange } from "./continuation.ts";
import type { Sample } from "./overlap.ts";

/** What the importer does about a file that may have changed. */
export interface ChangePolicy {
  /** A redirect to another path fails. Otherwise the new URL is trusted if it repeats bytes that were received. */
  readonly refusesMoves?: boolean;
  /**
   * Once any response shows another version, all readers fail: the first GET may be reading a file that is overwritten.
   * `of-size`: only another size counts, since the content has checksums of its own.
   */
  readonly refusesChanges?: boolean | "of-size";
  /** Another date under the same strong ETag is trusted if the response repeats bytes that were received. */
  readonly allowsOtherDates?: boolean;
}

export class RemoteFile {
  readonly client: HttpClient;
  /** When the first response was sent, by the server's clock. */
  readonly startedMs: number;
  /** Leads to the last URL that proved to serve this version. */
  location: SourceLocation;
  /** Without a validator, a reader of a part must know by other means that the content is the same. */
  representation: Representation;
  policy: ChangePolicy = {};
  /** How often a body was interrupted or stalled, and then resumed. */
  resumes = 0;
  /** Recent non-zero bytes, to compare with a response that has no validator. */
  sample: Sample | undefined;
  /** The body had no length and its TLS ended without close_notify, so it may be truncated. */
  mayBeCut = false;
  /** An extra connection was shown another version, whether or not that ended the download. */
  wasSeenChanged = false;
  /** A response was continued without a validator. Equal bytes at the joint do not rule out another version. */
  wasJoinedUnvalidated = false;
  #change: SourceError | undefined;
  /** The server answers If-Range with the whole file although that is unchanged. */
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

  /** The same version, for reading bytes that the caller checks itself. */
  copy(location: SourceLocation, representation = this.#expectedIfCompared): RemoteFile {
    const copy = new RemoteFile(this.client, location, representation, this.startedMs);
    copy.policy = { ...this.policy, refusesChanges: false };
    copy.#ignoresIfRange = this.#ignoresIfRange;
    return copy;
  }

  /** Whether the validator alone proves a response to be of this version. @param location where the response came from */
  isValidated(location: SourceLocation, requested: URL): boolean {
    const hasValidator = this.representation.validator !== undefined && !this.#ignoresDates;
    return hasValidator && location.current.href === requested.href;
  }

  /**
   * Requests a range of this version. The caller must `check` the response.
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
   * @param isCompared the range repeats bytes that were received
   * @returns the offset at which the response ends
   * @throws SourceError unless it is that range of this version
   */
  check(response: HttpResponse, range: ByteRange, location: SourceLocation, isCompared: boolean): number {
    const expected = isCompared ? this.#expectedIfCompared : this.representation;
    const { end, total } = checkRangeResponse(response, range, expected, location, !this.#ignoresIfRange);
    this.representation = { ...this.representation, size: total };
    return end;
  }

  /**
   * Runs a request, and checks where its redirects led. A validator holds for one resource (RFC 9110, 8.8.1): nginx gives two
   * files of one size and date the same ETag. So another path may be another release, unless every request gets a new path.
   * @param request closes its earlier response, if it is run again
   */
  async withoutMove<T>(location: SourceLocation, request: () => Promise<T>): Promise<T> {
    const before = location.resource;
    const result = await request();
    const { resource } = location;
    if (resource === before || this.policy.refusesMoves !== true) return result;
    location.pin(location.first, true);
    const again = await request();
    if (location.resource === resource)
      throw changed(location, "it now redirects to another location", { moved: true });
    if (location.resource !== before) this.policy = { ...this.policy, refusesMoves: false };
    return again;
  }

  get #ignoresDates(): boolean {
    const { validator, etag, lastModified } = this.representation;
    return this.policy.allowsOtherDates === true && lastModified !== undefined && validator === (etag ?? null);
  }

  /** What a response must match if its bytes are compared too. */
  get #expectedIfCompared(): Representation {
    return this.#ignoresDates ? { ...this.representation, lastModified: undefined } : this.representation;
  }

  /** Records a change that an extra connection sees, since the errors of those are otherwise ignored. */
  #noteChange(response: HttpResponse, location: SourceLocation): void {
    const { refusesChanges = false } = this.policy;
    if (refusesChanges === false || location.resource !== this.location.resource) return;
    this.wasSeenChanged ||= showsChange(response, this.representation, this.startedMs);
    if (showsChange(response, this.representation, this.startedMs, refusesChanges === "of-size"))
      this.#change ??= changed(location, "another request found another version");
  }
}
