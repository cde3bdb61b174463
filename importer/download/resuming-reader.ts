/**
 * Reads a remote file or a range of it as one stream, and resumes after dropped connections, stalls and short
 * responses.
 */
import { readFully, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { Interrupted, SourceError } from "../errors.ts";
import type { BodyReader } from "../http/response/body-reader.ts";
import { parseContentRange } from "../http/response/content-range.ts";
import { causeOf, stallFailure } from "../http/failure.ts";
import type { HttpResponse, HttpClient } from "../http/http-client.ts";
import type { SourceLocation } from "../http/request/source-location.ts";
import type { ResponseHeaders } from "../http/response/representation.ts";
import { MAX_ATTEMPTS, WORTHWHILE_LENGTH } from "../http/timing/retry-delay.ts";
import { changed, noRanges } from "./continuation.ts";
import { Continuity, type Requests } from "./continuity.ts";
import { firstGet, type FirstGet } from "./first-get.ts";
import { RemoteFile } from "./remote-file.ts";
import { trace } from "../system/trace.ts";

/**
 * A 403 gets several attempts, because a server that limits connections answers 403 until it notices that an earlier
 * connection is closed.
 */
export const ATTEMPTS_IF_FORBIDDEN = 3;

interface OpenBody {
  readonly body: BodyReader;
  /** The offset at which the body must end, if the server has said so. */
  readonly end: number | undefined;
  readonly minEnd?: number | undefined;
  /** The body has no length and is not chunked, so its end looks the same as a dropped connection. */
  readonly isUnframed?: boolean;
}

/** A response body ended early; a range request can continue it. */
class TruncatedBody extends SourceError {}

export class ResumingReader implements ByteStream {
  readonly file: RemoteFile;
  /** If true, each request gets one attempt with a short timeout. Otherwise requests are retried through an outage. */
  isOptional = false;
  /** The response headers of the initial request for the file, if this reader sent that request. */
  headers: ResponseHeaders = { get: () => null };
  /** Called when the server has accepted a range request. */
  onResponse: (() => void) | undefined;
  readonly #closing = new AbortController();
  readonly #continuity: Continuity;
  #position: number;
  #end: number | undefined;
  #current: OpenBody | undefined;
  #isFirstGet = false;
  /**
   * The most bytes that the next range request asks for. Finite only if the caller needs just the start of the file.
   */
  #step = Infinity;
  /** The file offsets at which the last failure happened and the last complete range ended. */
  #failedAt: number;
  #rangeEndedAt: number | undefined;
  #failures = 0;

  /** Sends no request yet. @param end if undefined, the reader reads to the end of the file */
  constructor(file: RemoteFile, start: number, end?: number) {
    this.file = file;
    this.#position = this.#failedAt = start;
    this.#end = end;
    this.#continuity = new Continuity(file, this.#requests(), end === undefined);
  }

  /** Sends the initial request for the file, and returns a reader of its response. @throws SourceError */
  static async open(client: HttpClient, location: SourceLocation): Promise<ResumingReader> {
    const first = await firstGet(client, location);
    const startedMs = Date.parse(first.response.headers.get("date") ?? "") || client.clock.now();
    const reader = new ResumingReader(new RemoteFile(client, location, first.representation, startedMs), 0);
    reader.#adopt(first);
    return reader;
  }

  get isConnected(): boolean {
    return this.#current !== undefined;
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
        if (this.#current === undefined) await this.connect();
        const count = this.#current && (await this.#readResponse(this.#current, into));
        if (count !== undefined) return count;
      } catch (error) {
        await this.#recover(error);
      }
    }
    if (this.#isComplete) await this.#continuity.confirm();
    return 0;
  }

  /** Requests the bytes not yet read. `read` calls this when needed. @throws SourceError, Interrupted */
  async connect(): Promise<void> {
    if (this.#isFirstGet && this.#position === 0) return await this.#startOver();
    if (this.file.representation.ranges === "none") throw noRanges(this.file.location);
    if ((await this.#continuity.resume(this.#position)) <= this.#position) this.#finishRange();
  }

  /** Frees the connection. The next read continues with a new request. */
  disconnect(): void {
    this.#current?.body.close();
    this.#current = undefined;
  }

  /** Aborts the request and any pending wait. */
  close(): void {
    this.#closing.abort();
    this.disconnect();
  }

  #adopt({ response, end, minEnd, isUnframed, representation }: FirstGet): void {
    this.#isFirstGet = true;
    this.#current = { body: response.body, end, minEnd, isUnframed };
    this.#step =
      (end !== undefined && end !== representation.size ? this.file.client.options.firstLength : undefined) ?? Infinity;
    this.headers = response.headers;
    this.file.representation = representation;
  }

  /**
   * Repeats the initial request for the file. Nothing was read yet, so a newer version of the same size is accepted.
   */
  async #startOver(): Promise<void> {
    const { client, location, representation: before } = this.file;
    const first = await firstGet(client, location, this.#closing.signal);
    const { size, validator } = first.representation;
    const isAlike = size === (before.size ?? size) && (validator === undefined) === (before.validator === undefined);
    if (isAlike) return this.#adopt(first);
    first.response.body.close();
    throw changed(location, "its size or its validator differs");
  }

  #requests(): Requests {
    return {
      open: (location, start) => this.#request(location, start),
      take: async (length) => {
        const into = new Uint8Array(length);
        const stream = { read: (part: Uint8Array) => this.#receive(part), close: () => undefined };
        if ((await readFully(stream, into)) < length) throw this.#truncated(undefined);
        return into;
      },
      release: () => {
        if (!this.isOptional) this.disconnect();
        return !this.isOptional;
      },
      fetch: (file, start, end) => {
        const other = new ResumingReader(file, start, end);
        other.isOptional = this.isOptional;
        return other.readAll(this.#closing.signal);
      },
    };
  }

  /** @returns the offset at which the response ends */
  async #request(location: SourceLocation, start: number): Promise<number> {
    const { file } = this;
    this.disconnect();
    // State the end whenever it is known, because some servers ignore an open-ended range.
    const wantedEnd = Math.min(this.#end ?? file.representation.size ?? Infinity, this.#position + this.#step);
    const range = { start, end: wantedEnd === Infinity ? undefined : wantedEnd };
    this.#step *= 2;
    const policy = this.isOptional ? "optional" : "continuation";
    const response = await file.request(location, range, { policy, signal: this.#closing.signal });
    this.#current = { body: response.body, end: undefined };
    if (start === this.#position && this.#confirmsEnd(response)) return (this.#end = this.#position);
    const end = file.check(response, range, location, start < this.#position);
    if ((file.representation.size ?? Infinity) < this.#position)
      throw changed(location, `it now ends before byte ${this.#position}`);
    this.#current = { body: response.body, end };
    this.onResponse?.();
    return end;
  }

  /**
   * Whether a 416 confirms that a file of unknown size ends at the current position. The response must state that size;
   * if it states no size, the last complete range must have ended at this position.
   */
  #confirmsEnd({ status, headers }: HttpResponse): boolean {
    if (status !== 416 || this.file.representation.size !== undefined) return false;
    return (parseContentRange(headers.get("content-range"))?.total ?? this.#rangeEndedAt) === this.#position;
  }

  /** Reads a short range into memory, and closes the reader. @throws the same errors as `read` */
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

  /**
   * Reads from the response. Only this method decides whether a body is complete.
   * @returns the number of bytes read, or undefined if the body has ended
   */
  async #readResponse(
    // Another response may have stated the size that this one lacks.
    { body, end = this.file.representation.size ?? Infinity, minEnd = 0, isUnframed }: OpenBody,
    into: Uint8Array,
  ): Promise<number | undefined> {
    const count = await this.#receive(into.subarray(0, end - this.#position));
    if (count === 0) {
      if (end !== Infinity || this.#position < minEnd) throw this.#truncated(undefined);
      this.disconnect();
      if (isUnframed === true && (await this.#findsMore())) return undefined;
      // Without a length or a TLS close_notify, the body may have been cut off. That is ruled out if `#end` is set,
      // which means that a range request past this position got status 416.
      this.file.mayBeCut = isUnframed === true && body.isEndUnconfirmed && this.#end === undefined;
      this.#end = this.#position;
      return undefined;
    }
    const isLast = this.#position + count === end;
    if (isLast && (await this.#receive(new Uint8Array(1)).catch(() => 0)) > 0)
      throw changed(this.file.location, `received more than the expected ${end} bytes`);
    this.#continuity.record(into.subarray(0, count), this.#position);
    this.#position += count;
    if (isLast) this.#finishRange();
    return count;
  }

  /** After a body without a length has ended, uses a range request to find out whether the file continues. */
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
          cuts += error instanceof TruncatedBody ? 1 : MAX_ATTEMPTS;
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
    const body = this.#current?.body;
    try {
      if (body === undefined) throw new Interrupted();
      return await body.read(into);
    } catch (error) {
      if (this.#closing.signal.aborted) throw new Interrupted();
      if (body?.stalledMs === undefined) throw this.#truncated(causeOf(error));
      const { code, message, context } = stallFailure(this.file.location, body.stalledMs).error;
      throw new TruncatedBody(code, message, { context });
    }
  }

  #truncated(cause: unknown): TruncatedBody {
    const { location, representation } = this.file;
    const of = representation.size === undefined ? "" : ` of ${representation.size}`;
    const message = `the download of ${location.nameWithMirror} was truncated after ${this.#position}${of} bytes`;
    return new TruncatedBody("SOURCE_TRUNCATED", message, {
      context: { offset: this.#position, transient: true },
      cause,
    });
  }

  /** Waits before the next attempt. @throws `error` if it cannot be retried or no attempts are left */
  async #recover(error: unknown): Promise<void> {
    this.disconnect();
    this.#continuity.reset();
    const wasUseful = this.#position - this.#failedAt >= WORTHWHILE_LENGTH;
    this.#failedAt = this.#position;
    this.#failures = wasUseful ? 1 : this.#failures + 1;
    const isForbidden = error instanceof SourceError && error.context.status === 403;
    const attempts = error instanceof TruncatedBody ? MAX_ATTEMPTS : isForbidden ? ATTEMPTS_IF_FORBIDDEN : 0;
    if (this.#failures >= attempts || (this.isOptional && !(wasUseful && error instanceof TruncatedBody))) throw error;
    if (error instanceof TruncatedBody) this.file.resumes += 1;
    if (error instanceof SourceError) trace(error.message);
    await this.file.client.wait(this.#failures, undefined, this.#closing.signal);
  }
}
