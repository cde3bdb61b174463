/**
 * Downloads a whole file as one stream, and transparently resumes after interruptions and stalls.
 *
 * The first GET supplies the status, length and validator. A resumed request must continue the same version
 * (`continuation.ts`); without a validator, the last 64 KiB are fetched again and compared. If resuming is impossible,
 * the error has `restart: "from-zero"` in its context.
 *
 * With `firstLength`, the file is requested in growing ranges, because a server would otherwise send megabytes ahead.
 * If the server does not support ranges, the whole file is requested.
 */
import { readFully } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { Interrupted, SourceError } from "../errors.ts";
import { changed, checkRangeAnswer, noRanges, RANGE_STATUSES, rangeHeaders } from "./continuation.ts";
import type { BodyReader } from "../http/body-reader.ts";
import { parseContentRange } from "../http/content-range.ts";
import { connectionFailure, stallFailure } from "../http/failure.ts";
import type { Answer, HttpClient } from "../http/http-client.ts";
import { Overlap } from "./overlap.ts";
import type { Place } from "../http/place.ts";
import { representationOf } from "../http/representation.ts";
import type { AnswerHeaders, Representation } from "../http/representation.ts";
import { MAX_ATTEMPTS, WORTHWHILE_LENGTH } from "../http/retry-delay.ts";

export class ResumingStream implements ByteStream {
  readonly #client: HttpClient;
  readonly #place: Place;
  #whole: Representation;
  #headers: AnswerHeaders;
  #body: BodyReader;
  #overlap: Overlap | undefined;
  /** Offset of the next byte. */
  #at = 0;
  /** The offset where the current body starts and, for a range, where it must end. */
  #from = 0;
  #until: number | undefined;
  #vain = 0;
  #resumes = 0;
  #isClosed = false;
  #hasEnded = false;
  /** The length of the next range; undefined requests the whole rest. */
  #nextLength: number | undefined;
  readonly #closing = new AbortController();

  private constructor(client: HttpClient, place: Place, answer: Answer) {
    this.#client = client;
    this.#place = place;
    this.#body = answer.body;
    this.#headers = answer.headers;
    this.#whole = representationOf(answer.headers, client.pace.now());
    this.#begin(answer);
  }

  /** @throws SourceError */
  static async open(client: HttpClient, place: Place): Promise<ResumingStream> {
    return new ResumingStream(client, place, await ask(client, place));
  }

  /** From the first response, or from its replacement if it failed before any byte was read. */
  get representation(): Representation {
    return this.#whole;
  }

  /** The headers of the response that delivered the first bytes. */
  get headers(): AnswerHeaders {
    return this.#headers;
  }

  /** How often the stream was resumed after an interruption or a stall. */
  get resumes(): number {
    return this.#resumes;
  }

  /**
   * @throws SourceError SOURCE_TRUNCATED, SOURCE_CHANGED, SOURCE_UNAVAILABLE, or the error of a retry; Interrupted if
   *   the stream is closed during the read
   */
  read(into: Uint8Array): number | Promise<number> {
    if (this.#isClosed || this.#hasEnded || into.length === 0) return 0;
    return this.#read(into);
  }

  /** Aborts the request and any pending wait. */
  close(): void {
    this.#isClosed = true;
    this.#closing.abort();
    this.#body.close();
  }

  async #read(into: Uint8Array): Promise<number> {
    for (;;) {
      const outcome = await this.#readBody(into);
      if (typeof outcome === "number") return outcome;
      const failure = outcome ?? (await this.#continue());
      if (failure !== undefined) await this.#resume(failure);
      if (this.#hasEnded) return 0;
    }
  }

  /** Returns a byte count, 0 at the end, a retryable error, or undefined if the range ended before the file. */
  async #readBody(into: Uint8Array): Promise<number | SourceError | undefined> {
    try {
      const answer = this.#body.read(into);
      const count = typeof answer === "number" ? answer : await answer;
      if (count > 0) return this.#passed(into.subarray(0, count));
      if (this.#at === (this.#whole.size ?? this.#until ?? this.#at)) {
        this.#hasEnded = true;
        this.#body.close();
        return 0;
      }
      if (this.#at === this.#until && this.#nextLength !== undefined) return undefined;
      return this.#truncated(undefined);
    } catch (error) {
      return this.#passingFailure(error);
    }
  }

  /** @throws SourceError if a retry cannot help */
  #passingFailure(error: unknown): SourceError {
    if (error instanceof SourceError) throw error;
    if (this.#isClosed) throw new Interrupted();
    if (this.#body.stalled) return stallFailure(this.#place, this.#client.options.stallMs).error;
    const failure = connectionFailure(error, this.#place);
    if (!failure.mayRetry) throw failure.error;
    return this.#truncated(failure.error.cause);
  }

  #passed(bytes: Uint8Array): number {
    this.#at += bytes.length;
    if (this.#at > (this.#until ?? this.#whole.size ?? Infinity)) {
      throw changed(this.#place, `received more than the expected ${this.#until ?? this.#whole.size} bytes`);
    }
    if (this.#at - this.#from >= WORTHWHILE_LENGTH) this.#vain = 0;
    this.#overlap?.push(bytes);
    return bytes.length;
  }

  #truncated(cause: unknown): SourceError {
    const { size } = this.#whole;
    const came = size === undefined ? `after ${this.#at} bytes` : `after ${this.#at} of ${size} bytes`;
    return new SourceError("SOURCE_TRUNCATED", `the download of ${this.#place.name} was truncated ${came}`, {
      context: { offset: this.#at },
      cause,
    });
  }

  /** Requests the rest of the file until a response succeeds. */
  async #resume(failure: SourceError): Promise<void> {
    for (let last = failure; ;) {
      this.#body.close();
      this.#vain += 1;
      if (this.#vain >= MAX_ATTEMPTS) throw last;
      await this.#client.wait(this.#vain, undefined, this.#closing.signal);
      const outcome = this.#at === 0 ? await this.#again() : await this.#continue();
      if (outcome === undefined) break;
      last = outcome;
    }
    this.#resumes += 1;
  }

  /** Starts over. No byte was read yet, so the new response may be a different version. */
  async #again(): Promise<undefined> {
    const answer = await ask(this.#client, this.#place, this.#closing.signal);
    this.#body = answer.body;
    this.#headers = answer.headers;
    this.#whole = representationOf(answer.headers, this.#client.pace.now());
    this.#begin(answer);
  }

  async #continue(): Promise<SourceError | undefined> {
    if (this.#whole.ranges === "none") throw noRanges(this.#place);
    const range = { start: this.#at - (this.#overlap?.length ?? 0), end: this.#nextEnd() };
    const answer = await this.#client.get(this.#place, {
      headers: rangeHeaders(range, this.#whole),
      statuses: RANGE_STATUSES,
      isContinuation: true,
      isBulk: true,
      signal: this.#closing.signal,
    });
    this.#body = answer.body;
    try {
      if (this.#isAtEnd(answer)) {
        this.#until = this.#at;
        this.#hasEnded = true;
        return undefined;
      }
      const { end, total } = checkRangeAnswer(answer, range, this.#whole, this.#place);
      this.#until = end;
      this.#whole = { ...this.#whole, size: total };
    } catch (error) {
      answer.body.close();
      throw error;
    }
    this.#from = this.#at;
    return this.#overlap === undefined ? undefined : await this.#compare(this.#overlap.bytes());
  }

  /** Detects a body of unknown length that was interrupted exactly at its end. */
  #isAtEnd(answer: Answer): boolean {
    if (answer.status !== 416 || this.#whole.size !== undefined) return false;
    return parseContentRange(answer.headers.get("content-range"))?.total === this.#at;
  }

  /** @returns a retryable error if this body is interrupted during the comparison */
  async #compare(before: Uint8Array): Promise<SourceError | undefined> {
    const again = new Uint8Array(before.length);
    try {
      if ((await readFully(this.#body, again)) < again.length) return this.#truncated(undefined);
    } catch (error) {
      return this.#passingFailure(error);
    }
    if (Buffer.compare(before, again) === 0) return undefined;
    throw changed(this.#place, `the data before byte ${this.#at} differs from what was received earlier`);
  }

  #nextEnd(): number | undefined {
    if (this.#nextLength === undefined || this.#whole.size === undefined) return undefined;
    const end = Math.min(this.#whole.size, this.#at + this.#nextLength);
    this.#nextLength *= 2;
    return end;
  }

  #begin({ status, headers }: Answer): void {
    const first = status === 206 ? parseContentRange(headers.get("content-range")) : undefined;
    this.#until = first?.end;
    this.#nextLength = first === undefined ? undefined : this.#client.options.firstLength;
    if (first !== undefined) this.#whole = { ...this.#whole, size: first.total, ranges: "bytes" };
    this.#overlap = this.#whole.validator === undefined ? new Overlap() : undefined;
  }
}

/** Requests the whole file, or only its start if `firstLength` is set and the server supports ranges. */
async function ask(client: HttpClient, place: Place, signal?: AbortSignal): Promise<Answer> {
  const { firstLength } = client.options;
  const common = { isBulk: true, ...(signal && { signal }) };
  if (firstLength !== undefined) {
    const headers = { Range: `bytes=0-${firstLength - 1}` };
    const answer = await client.get(place, { headers, statuses: [200, 206, 416], ...common });
    const range = parseContentRange(answer.headers.get("content-range"));
    const isStart = range?.start === 0 && range.total !== undefined && (range.end ?? 0) <= firstLength;
    if (answer.status === 200 || (answer.status === 206 && isStart)) return answer;
    answer.body.close();
  }
  return await client.get(place, { statuses: [200], ...common });
}
