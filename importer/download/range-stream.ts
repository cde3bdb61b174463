/**
 * Reads one range of a file as a stream, and resumes after interruptions and stalls.
 *
 * Every response must be a 206 for the same version of the file. Otherwise the error has `ranges: "unusable"` in its
 * context, and a single GET may still succeed.
 */
import type { ByteStream } from "../../formats/byte-stream.ts";
import { Interrupted, SourceError } from "../errors.ts";
import type { BodyReader } from "../http/body-reader.ts";
import { isRefusal } from "./concurrency-limit.ts";
import { changed, checkRangeAnswer, RANGE_STATUSES, rangeHeaders } from "./continuation.ts";
import { connectionFailure, stallFailure } from "../http/failure.ts";
import type { HttpClient, SendRequest } from "../http/http-client.ts";
import type { Place } from "../http/place.ts";
import type { Representation } from "../http/representation.ts";
import { MAX_ATTEMPTS, WORTHWHILE_LENGTH } from "../http/retry-delay.ts";

export interface RangeContext {
  readonly client: HttpClient;
  readonly place: Place;
  readonly whole: Representation;
  /** Called when an interrupted or stalled body is resumed. */
  readonly onRetry: () => void;
}

export class RangeStream implements ByteStream {
  readonly #context: RangeContext;
  readonly #end: number;
  readonly #closing = new AbortController();
  #position: number;
  /** A server may send less than was requested. */
  #response: { readonly body: BodyReader; readonly start: number; readonly end: number } | undefined;
  #failures = 0;

  constructor(context: RangeContext, start: number, end: number) {
    this.#context = context;
    this.#position = start;
    this.#end = end;
  }

  /** Sends the request for what is missing; otherwise `read` does, and waits out an outage. @throws SourceError */
  async request(policy: Pick<SendRequest, "repeats" | "isContinuation">): Promise<void> {
    if (this.#position === this.#end) return;
    const { client, place, whole } = this.#context;
    const range = { start: this.#position, end: this.#end };
    const headers = rangeHeaders(range, whole);
    const { signal } = this.#closing;
    const request = { ...policy, headers, statuses: RANGE_STATUSES, isBulk: true, signal };
    const answer = await client.get(place, request).catch(throwWithHint);
    try {
      this.#response = {
        body: answer.body,
        start: range.start,
        end: checkRangeAnswer(answer, range, whole, place).end,
      };
    } catch (error) {
      answer.body.close();
      throw error;
    }
  }

  /** @throws SourceError, Interrupted */
  async read(into: Uint8Array): Promise<number> {
    while (this.#position < this.#end && into.length > 0) {
      if (this.#closing.signal.aborted) throw new Interrupted();
      if (this.#response === undefined) {
        await this.request({ isContinuation: true });
        continue;
      }
      const { body, start, end } = this.#response;
      const outcome = await this.#readBody(body, into.subarray(0, Math.min(into.length, end - this.#position)), end);
      if (typeof outcome === "number") return outcome;
      this.#drop();
      this.#failures = this.#position - start < WORTHWHILE_LENGTH ? this.#failures + 1 : 1;
      if (this.#failures >= MAX_ATTEMPTS) throw outcome;
      this.#context.onRetry();
      await this.#context.client.wait(this.#failures, undefined, this.#closing.signal);
    }
    return 0;
  }

  close(): void {
    this.#closing.abort();
    this.#drop();
  }

  /** @returns the number of bytes, or a retryable failure */
  async #readBody(body: BodyReader, into: Uint8Array, end: number): Promise<number | SourceError> {
    const { client, place } = this.#context;
    try {
      const count = await body.read(into);
      if (count === 0) return this.#brokeOff(undefined);
      if (this.#position + count === end) {
        if ((await body.read(new Uint8Array(1))) > 0)
          throw changed(place, "the response is longer than the requested range");
        this.#drop();
      }
      this.#position += count;
      return count;
    } catch (error) {
      if (error instanceof SourceError) throw error;
      if (this.#closing.signal.aborted) throw new Interrupted();
      if (body.stalled) return stallFailure(place, client.options.stallMs).error;
      const failure = connectionFailure(error, place);
      if (!failure.mayRetry) throw failure.error;
      return this.#brokeOff(failure.error.cause);
    }
  }

  #drop(): void {
    this.#response?.body.close();
    this.#response = undefined;
  }

  #brokeOff(cause: unknown): SourceError {
    const { place, whole } = this.#context;
    return new SourceError(
      "SOURCE_TRUNCATED",
      `the download of ${place.name} was truncated at byte ${this.#position} of ${whole.size}`,
      {
        context: { offset: this.#position },
        cause,
      },
    );
  }
}

/** A server that keeps refusing ranges may still serve a single GET. */
function throwWithHint(error: unknown): never {
  if (!(error instanceof SourceError) || !isRefusal(error.context["status"])) throw error;
  const { code, message, context, cause } = error;
  throw new SourceError(code, message, { context: { ...context, ranges: "unusable" }, cause });
}
