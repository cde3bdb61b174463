/**
 * Reads a remote file or a range of it as one stream, and continues after cuts, stalls and short responses.
 *
 * Every later response must continue the same version (`continuation.ts`). Where no validator can prove that, because there is
 * none or because a redirect now leads elsewhere, bytes that were already received are fetched again and compared.
 */
import { readFully } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { isZero } from "../../formats/bytes.ts";
import { Interrupted, SourceError } from "../errors.ts";
import type { BodyReader } from "../http/body-reader.ts";
import { parseContentRange } from "../http/content-range.ts";
import { causeOf, stallFailure } from "../http/failure.ts";
import type { Answer, HttpClient } from "../http/http-client.ts";
import type { Place } from "../http/place.ts";
import type { AnswerHeaders } from "../http/representation.ts";
import { MAX_ATTEMPTS, WORTHWHILE_LENGTH } from "../http/retry-delay.ts";
import {
  changed,
  checkRangeAnswer,
  ignoresIfRange,
  noRanges,
  RANGE_STATUSES,
  rangeHeaders,
  showsChange,
} from "./continuation.ts";
import type { ByteRange } from "./continuation.ts";
import { firstGet } from "./first-get.ts";
import type { FirstGet } from "./first-get.ts";
import { Overlap, sampleOf } from "./overlap.ts";
import type { Sample } from "./overlap.ts";
import type { RemoteFile } from "./remote-file.ts";

/** A server that limits connections answers 403 until it notices that an earlier one is closed. */
const ATTEMPTS_IF_FORBIDDEN = 3;

interface Response {
  readonly body: BodyReader;
  /** The offset at which the body must end, if the server has said so. */
  readonly end: number | undefined;
  /** It ends when its connection closes, as a cut one does. */
  readonly isUnframed?: boolean;
}

/** A body ended early, which another request can mend. */
class Cut extends SourceError {}

export class ResumingReader implements ByteStream {
  readonly file: RemoteFile;
  /** Each request gets one short attempt. Otherwise an outage is waited out. */
  isOptional = false;
  /** Of the first GET, if this reader has sent it. */
  headers: AnswerHeaders = { get: () => null };
  readonly #closing = new AbortController();
  readonly #overlap: Overlap | undefined;
  #position: number;
  #end: number | undefined;
  #response: Response | undefined;
  #isFirstGet = false;
  /** The length of the next range, for a caller that needs only the start. */
  #step = Infinity;
  /** Where the last failure happened, and where the last complete range ended. */
  #failedAt: number;
  #rangeEndedAt: number | undefined;
  /** What a short range has left of the overlap to compare. */
  #uncompared: Uint8Array | undefined;
  /** It was compared before the current response began, and the file may have changed in between. */
  #unconfirmed: Sample | undefined;
  #failures = 0;

  /** Sends no request yet. @param end undefined: the end of the file */
  constructor(file: RemoteFile, start: number, end?: number) {
    this.file = file;
    this.#position = this.#failedAt = start;
    this.#end = end;
    const isUnvouched = file.representation.validator === undefined && end === undefined;
    this.#overlap = isUnvouched || file.place.isPinned ? new Overlap() : undefined;
  }

  /** Sends the first GET. @throws SourceError */
  static async open(client: HttpClient, place: Place): Promise<ResumingReader> {
    const first = await firstGet(client, place);
    const startedMs = Date.parse(first.answer.headers.get("date") ?? "") || client.pace.now();
    const reader = new ResumingReader(
      { client, place, representation: first.representation, resumes: 0, startedMs },
      0,
    );
    reader.#adopt(first);
    return reader;
  }

  get isConnected(): boolean {
    return this.#response !== undefined;
  }

  get #isComplete(): boolean {
    return this.#position === (this.#end ?? this.file.representation.size);
  }

  /** @throws SourceError; Interrupted once it is closed */
  async read(into: Uint8Array): Promise<number> {
    while (into.length > 0 && !this.#isComplete) {
      try {
        if (this.#closing.signal.aborted) throw new Interrupted();
        if (this.file.change !== undefined) throw this.file.change;
        if (this.#response === undefined) await this.connect();
        const count = this.#response && (await this.#readResponse(this.#response, into));
        if (count !== undefined) return count;
      } catch (error) {
        await this.#recover(error);
      }
    }
    if (this.#isComplete) await this.#confirmSample();
    return 0;
  }

  /** Requests what is missing; `read` does so by itself. @throws SourceError, Interrupted */
  async connect(): Promise<void> {
    if (this.#isFirstGet && this.#position === 0) return await this.#startOver();
    const { file } = this;
    if (file.representation.ranges === "none") throw noRanges(file.place);
    await this.#confirmSample();
    const repeated = this.#uncompared ?? this.#overlap?.bytes() ?? new Uint8Array(0);
    const place = file.place.copy();
    const { href } = place.current;
    const request = async (): Promise<number> => {
      const end = await this.#requestUnmoved(place, repeated.length);
      await this.#compare(repeated.subarray(0, end - (this.#position - repeated.length)));
      return end;
    };
    let end = await request();
    const isElsewhere = place.current.href !== href;
    const isUnvouched = isElsewhere || (file.representation.validator === undefined && repeated.length > 0);
    if (isUnvouched && isZero(repeated) && file.sample !== undefined) {
      // A server with one slot would not answer beside this response.
      if (!this.isOptional) this.disconnect();
      await this.#compareSample(place, file.sample);
      if (!this.isOptional) {
        end = await request();
        if (file.representation.validator === undefined) this.#unconfirmed = file.sample;
      }
    }
    if (isElsewhere) file.place = place;
    this.#uncompared = end > this.#position ? undefined : repeated.subarray(repeated.length - (this.#position - end));
    if (end <= this.#position) this.#finishRange();
  }

  /** Frees the connection. The next read continues with a new request. */
  disconnect(): void {
    this.#response?.body.close();
    this.#response = undefined;
  }

  /** Aborts the request and any pending wait. */
  close(): void {
    this.#closing.abort();
    this.disconnect();
  }

  #adopt({ answer, end, isUnframed, representation }: FirstGet): void {
    this.#isFirstGet = true;
    this.#response = { body: answer.body, end, isUnframed };
    this.#step = (answer.status === 206 ? this.file.client.options.firstLength : undefined) ?? Infinity;
    this.headers = answer.headers;
    this.file.representation = representation;
  }

  /** No byte was read yet, so another version will do, if what callers know of the file stays true. */
  async #startOver(): Promise<void> {
    const { client, place, representation: before } = this.file;
    const first = await firstGet(client, place, this.#closing.signal);
    const { size, validator } = first.representation;
    const isAlike = size === (before.size ?? size) && (validator === undefined) === (before.validator === undefined);
    if (isAlike) return this.#adopt(first);
    first.answer.body.close();
    throw changed(place, "its size or its validator differs");
  }

  /**
   * A validator holds for one resource (RFC 9110, 8.8.1): nginx gives two files of one size and date the same ETag. So another
   * path may be another release, unless the server hands out a new path for every request.
   */
  async #requestUnmoved(place: Place, repeated: number): Promise<number> {
    const { file } = this;
    const before = place.resource;
    let end = await this.#request(place, repeated);
    const { resource } = place;
    if (resource === before || file.refusesMoves !== true) return end;
    this.disconnect();
    place.pin(place.first, true);
    end = await this.#request(place, repeated);
    if (place.resource === resource) throw changed(place, "it now redirects to another location", { moved: true });
    if (place.resource !== before) file.refusesMoves = false;
    return end;
  }

  /** @param repeated bytes before the position to request as well @returns the offset at which the response ends */
  async #request(place: Place, repeated: number): Promise<number> {
    const { file } = this;
    // Some servers ignore a range without an end.
    const end = Math.min(this.#end ?? file.representation.size ?? Infinity, this.#position + this.#step);
    const range = { start: this.#position - repeated, end: end === Infinity ? undefined : end };
    this.#step *= 2;
    const answer = await this.#get(place, range);
    if (repeated === 0 && this.#confirmsEnd(answer)) return (this.#end = this.#position);
    const said = checkRangeAnswer(answer, range, file.representation, place, file.ignoresIfRange !== true);
    if ((said.total ?? Infinity) < this.#position) throw changed(place, `it now ends before byte ${this.#position}`);
    file.representation = { ...file.representation, size: said.total };
    this.#response = { body: answer.body, end: said.end };
    return said.end;
  }

  async #get(place: Place, range: ByteRange): Promise<Answer> {
    const { file, isOptional } = this;
    const isConditional = file.ignoresIfRange !== true;
    const answer = await file.client.get(place, {
      headers: rangeHeaders(range, isConditional ? file.representation.validator : undefined),
      statuses: RANGE_STATUSES,
      policy: isOptional ? "optional" : "continuation",
      isBulk: true,
      signal: this.#closing.signal,
    });
    this.#response = { body: answer.body, end: undefined };
    const isOverwritten =
      place.resource === file.place.resource && showsChange(answer, file.representation, file.startedMs);
    if (isOverwritten && isOptional && file.refusesChanges === true)
      file.change ??= changed(place, "another request found another version");
    if (isOptional || !isConditional || !ignoresIfRange(answer, file.representation)) return answer;
    this.disconnect();
    file.ignoresIfRange = true;
    return await this.#get(place, range);
  }

  /** A 416 ends a file of unknown size if it states this size, or comes from a server whose last range worked. */
  #confirmsEnd({ status, headers }: Answer): boolean {
    if (status !== 416 || this.file.representation.size !== undefined) return false;
    return (parseContentRange(headers.get("content-range"))?.total ?? this.#rangeEndedAt) === this.#position;
  }

  async #confirmSample(): Promise<void> {
    if (this.#unconfirmed !== undefined) await this.#compareSample(this.file.place.copy(), this.#unconfirmed);
    this.#unconfirmed = undefined;
  }

  async #compareSample(place: Place, { offset, bytes }: Sample): Promise<void> {
    const end = offset + bytes.length;
    const { client, representation, refusesMoves = false } = this.file;
    const other = new ResumingReader({ client, place, representation, refusesMoves, resumes: 0 }, offset, end);
    other.isOptional = this.isOptional;
    if (Buffer.compare(bytes, await other.readAll(this.#closing.signal)) !== 0) throw differs(place, end);
  }

  /** Reads a short range into memory, and closes the reader. @throws as `read` */
  async readAll(signal?: AbortSignal): Promise<Uint8Array> {
    const into = new Uint8Array((this.#end ?? this.#position) - this.#position);
    const close = (): void => this.close();
    if (signal?.aborted === true) close();
    signal?.addEventListener("abort", close);
    try {
      await readFully(this, into);
      return into;
    } finally {
      signal?.removeEventListener("abort", close);
      close();
    }
  }

  async #compare(expected: Uint8Array): Promise<void> {
    const again = new Uint8Array(expected.length);
    const stream = { read: (into: Uint8Array) => this.#receive(into), close: () => undefined };
    if ((await readFully(stream, again)) < again.length) throw this.#truncated(undefined);
    if (Buffer.compare(expected, again) !== 0) throw differs(this.file.place, this.#position);
  }

  /** The one place that decides whether a body is complete. @returns undefined if it has ended */
  async #readResponse({ end = Infinity, isUnframed }: Response, into: Uint8Array): Promise<number | undefined> {
    const count = await this.#receive(into.subarray(0, end - this.#position));
    if (count === 0) {
      if (end !== Infinity) throw this.#truncated(undefined);
      this.disconnect();
      if (isUnframed !== true || !(await this.#findsMore())) this.#end = this.#position;
      return undefined;
    }
    const isLast = this.#position + count === end;
    if (isLast && (await this.#receive(new Uint8Array(1)).catch(() => 0)) > 0)
      throw changed(this.file.place, `received more than the expected ${end} bytes`);
    if (this.#overlap !== undefined) {
      this.#overlap.push(into.subarray(0, count));
      this.file.sample = sampleOf(into.subarray(0, count), this.#position) ?? this.file.sample;
    }
    this.#position += count;
    if (isLast) this.#finishRange();
    return count;
  }

  /** Asks a server that has ranges whether a closed connection was the end of the file. */
  async #findsMore(): Promise<boolean> {
    if (this.file.representation.ranges !== "bytes" || this.#position === 0) return false;
    this.isOptional = true;
    try {
      for (let cuts = 0; cuts < MAX_ATTEMPTS && !this.isConnected && !this.#isComplete;) {
        try {
          await this.connect();
        } catch (error) {
          this.disconnect();
          if (!(error instanceof SourceError)) throw error;
          cuts += error instanceof Cut ? 1 : MAX_ATTEMPTS;
        }
      }
    } finally {
      this.isOptional = false;
    }
    return this.isConnected || this.file.representation.size !== undefined;
  }

  #finishRange(): void {
    this.#rangeEndedAt = this.#position;
    this.disconnect();
  }

  async #receive(into: Uint8Array): Promise<number> {
    const body = this.#response?.body;
    try {
      if (body === undefined) throw new Interrupted();
      return await body.read(into);
    } catch (error) {
      if (this.#closing.signal.aborted) throw new Interrupted();
      if (body?.stalledMs === undefined) throw this.#truncated(causeOf(error));
      const { code, message, context } = stallFailure(this.file.place, body.stalledMs).error;
      throw new Cut(code, message, { context });
    }
  }

  #truncated(cause: unknown): Cut {
    const { place, representation } = this.file;
    const of = representation.size === undefined ? "" : ` of ${representation.size}`;
    const message = `the download of ${place.name} was truncated after ${this.#position}${of} bytes`;
    return new Cut("SOURCE_TRUNCATED", message, { context: { offset: this.#position }, cause });
  }

  /** Waits before the next attempt. @throws `error` if there is none */
  async #recover(error: unknown): Promise<void> {
    this.disconnect();
    this.#uncompared = undefined;
    const wasUseful = this.#position - this.#failedAt >= WORTHWHILE_LENGTH;
    this.#failedAt = this.#position;
    this.#failures = wasUseful ? 1 : this.#failures + 1;
    const isForbidden = error instanceof SourceError && error.context["status"] === 403;
    const attempts = error instanceof Cut ? MAX_ATTEMPTS : isForbidden ? ATTEMPTS_IF_FORBIDDEN : 0;
    if (this.#failures >= attempts || (this.isOptional && !(wasUseful && error instanceof Cut))) throw error;
    if (error instanceof Cut) this.file.resumes += 1;
    await this.file.client.wait(this.#failures, undefined, this.#closing.signal);
  }
}

function differs(place: Place, end: number): SourceError {
  return changed(place, `the data before byte ${end} differs from what was received earlier`);
}
