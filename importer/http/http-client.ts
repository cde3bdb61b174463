/**
 * The HTTP client: redirects, credentials, retries, stalls, and errors that hold no secret.
 *
 * A request that fails for a passing reason before its body began is made again, with growing pauses. What happens to a body
 * that breaks off is decided by those who read it (`resuming-stream.ts`, `range-stream.ts`).
 */
import type { Agent } from "node:http";
import type { Readable } from "node:stream";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { Interrupted, UsageError } from "../errors.ts";
import type { SourceError } from "../errors.ts";
import { Agents } from "./agents.ts";
import { authorizerFor } from "./authorization.ts";
import type { Authorizer, Method } from "./authorization.ts";
import { BodyReader } from "./body-reader.ts";
import type { Throttle } from "./body-reader.ts";
import { BulkTransport } from "./bulk-transport.ts";
import { connectionFailure, stallFailure, statusFailure } from "./failure.ts";
import type { Failure } from "./failure.ts";
import type { HttpOptions } from "./http-options.ts";
import { markWaiting } from "./outage.ts";
import { systemPace } from "./pace.ts";
import type { Pace } from "./pace.ts";
import type { Place } from "./place.ts";
import { proxyFor } from "./proxies.ts";
import { book, pieceLength } from "./rate-limit.ts";
import { isRedirect, nextHop } from "./redirects.ts";
import type { Hop } from "./redirects.ts";
import type { AnswerHeaders } from "./representation.ts";
import { checkHeaders, isHeader, requestHeaders } from "./request-headers.ts";
import { MAX_ATTEMPTS, retryDelayMs } from "./retry-delay.ts";
import { StallWatch } from "./stall.ts";

export interface GetRequest {
  /** Besides those of the options; to every origin. */
  readonly headers?: Readonly<Record<string, string>>;
  /** What is an answer and no failure: [200], or also 206, 412 and 416 for a range. A redirect among them is not followed. */
  readonly statuses: readonly number[];
  readonly signal?: AbortSignal;
  /** Data has come before, so an outage is worth waiting out. */
  readonly isContinuation?: boolean;
  /** The body is an image: without a proxy it is received into fixed buffers. */
  readonly isBulk?: boolean;
  /** Whether it is made again after a transient failure. Default: yes, except for a POST, which may have had its effect. */
  readonly repeats?: boolean | ((error: SourceError) => boolean);
}

export interface SendRequest extends GetRequest {
  readonly method: Method;
  /** Its type is one of the headers. */
  readonly body?: string;
}

export interface Answer {
  readonly status: number;
  readonly headers: AnswerHeaders;
  /** To be closed. */
  readonly body: BodyReader;
}

type Response = Omit<Answer, "body"> & { readonly body: Readable | ByteStream };

/** A transient failure is first retried in place: another mirror may have another ETag, which restarts the import. */
const ATTEMPTS_AT_PINNED_URL = 3;

export class HttpClient {
  readonly options: HttpOptions;
  readonly pace: Pace;
  readonly #agents: Agents;
  readonly #bulk = new BulkTransport();
  readonly #authorizer: Authorizer;
  readonly #throttle: Throttle | undefined;
  readonly #closing = new AbortController();

  /**
   * @param authorizer in the place of `options.auth`, for credentials that are renewed
   * @throws UsageError for a header that HTTP does not allow
   */
  constructor(options: HttpOptions, pace: Pace = systemPace, authorizer: Authorizer = authorizerFor(options.auth)) {
    this.options = options;
    this.pace = pace;
    this.#authorizer = authorizer;
    this.#agents = new Agents(options);
    this.#throttle = throttleOf(options, pace);
    checkHeaders(options);
  }

  /** What was left out of the certificates. Complete once a request was made. */
  get warnings(): readonly string[] {
    return this.#agents.warnings;
  }

  /**
   * Asks for `place`, again if need be.
   * @throws SourceError; Interrupted once the signal or the client ended it
   */
  async get(place: Place, request: GetRequest): Promise<Answer> {
    return await this.send(place, { ...request, method: "GET" });
  }

  /**
   * As `get`. A POST follows no redirect: its body is for the one who was named.
   * @throws SourceError, Interrupted
   */
  async send(place: Place, request: SendRequest): Promise<Answer> {
    const repeats = request.repeats ?? request.method !== "POST";
    const signal = AbortSignal.any([this.#closing.signal, ...(request.signal === undefined ? [] : [request.signal])]);
    const outage = request.isContinuation === true ? this.options.outage : undefined;
    const started = this.pace.ticks();
    let outcome = await this.#try(place, request, signal, 1);
    using _ = "error" in outcome && outage !== undefined ? markWaiting(outage) : undefined;
    for (let attempt = 1; "error" in outcome; attempt++) {
      // 429 is no outage: the caller answers it with fewer requests.
      const limitMs = outcome.error.context["status"] === 429 ? 0 : (outage?.limitMs ?? 0);
      const isExhausted = attempt >= MAX_ATTEMPTS && Number(this.pace.ticks() - started) / 1e6 >= limitMs;
      const isWanted = typeof repeats === "boolean" ? repeats : repeats(outcome.error);
      if (!outcome.mayRetry || !isWanted || isExhausted) throw outcome.error;
      await this.wait(attempt, outcome.retryAfterMs, signal);
      outcome = await this.#try(place, request, signal, attempt + 1);
    }
    return outcome;
  }

  /** The pause after a failed attempt, counted from 1 on. */
  async wait(attempt: number, retryAfterMs?: number, signal: AbortSignal = this.#closing.signal): Promise<void> {
    try {
      await this.pace.delay(retryDelayMs(attempt, this.pace.random(), retryAfterMs), signal);
    } catch (error) {
      if (signal.aborted) throw new Interrupted();
      throw error;
    }
  }

  /** Ends all requests. */
  close(): void {
    this.#closing.abort();
    this.#agents.close();
    this.#bulk.close();
  }

  /** A redirect's target may have expired, with any status, or gone away: then the named URL is followed again. */
  async #try(place: Place, request: SendRequest, signal: AbortSignal, attempt: number): Promise<Answer | Failure> {
    // Read before the request, since concurrent requests renew the same place.
    const { current, isTrusted, isPinned } = place;
    const outcome = await this.#follow(place, { url: current, isTrusted }, request, signal);
    if (!("error" in outcome) || !isPinned || (outcome.mayRetry && attempt < ATTEMPTS_AT_PINNED_URL)) return outcome;
    const renewed = await this.#follow(place, { url: place.first, isTrusted: true }, request, signal);
    // The named URL may have been valid only once, while its target can still come back.
    return "error" in renewed && outcome.mayRetry ? outcome : renewed;
  }

  /** One request and its redirects. Only a URL that answers well is pinned. */
  async #follow(place: Place, start: Hop, request: SendRequest, signal: AbortSignal): Promise<Answer | Failure> {
    const hops = [start];
    for (;;) {
      const hop = hops.at(-1);
      if (hop === undefined) throw new Error("no URL to request");
      const outcome = await this.#askAsSomebody(place, hop, request, signal);
      if ("error" in outcome) return outcome;
      const isAnswer = !isRedirect(outcome.status) || request.statuses.includes(outcome.status);
      if (isAnswer || request.method === "POST" || place.isSecret) {
        if (request.statuses.includes(outcome.status)) {
          if (hops.length > 1 || start.url === place.first) place.pin(hop.url, hop.isTrusted);
          return outcome;
        }
        outcome.body.close();
        return statusFailure(outcome, place, this.pace.now(), this.options.asRegistry === true);
      }
      outcome.body.close();
      hops.push(nextHop(hops, outcome.headers.get("location"), this.options));
    }
  }

  /** Once more with other credentials, where those that were sent are refused and there are others. */
  async #askAsSomebody(place: Place, hop: Hop, request: SendRequest, signal: AbortSignal): Promise<Answer | Failure> {
    const outcome = await this.#ask(place, hop, request, signal);
    if ("error" in outcome || outcome.status !== 401 || !hop.isTrusted || place.auth !== undefined) return outcome;
    if ((await this.#authorizer.refused?.(outcome.headers.get("www-authenticate") ?? undefined)) !== true)
      return outcome;
    outcome.body.close();
    return await this.#ask(place, hop, request, signal);
  }

  async #ask(place: Place, hop: Hop, request: SendRequest, signal: AbortSignal): Promise<Answer | Failure> {
    const headers = await requestHeaders({ options: this.options, authorizer: this.#authorizer }, place, hop, request);
    const watch = new StallWatch(this.options.stallMs, signal);
    watch.start();
    try {
      const response = await this.#exchange(hop.url, request, headers, watch.signal);
      watch.stop();
      const body = new BodyReader(response.body, watch, this.#throttle);
      return { status: response.status, headers: response.headers, body };
    } catch (error) {
      const { stalled, limitMs } = watch;
      watch.abort();
      if (error instanceof UsageError) throw error;
      if (signal.aborted) throw new Interrupted();
      return stalled
        ? stallFailure(place, limitMs)
        : connectionFailure(error, place, proxyFor(hop.url, this.options.proxies));
    }
  }

  async #exchange(url: URL, request: SendRequest, headers: [string, string][], signal: AbortSignal): Promise<Response> {
    let agent: Agent | undefined;
    // node-fetch reports an invalid header.
    const isValid = headers.every(([name, value]) => isHeader(name, value));
    if (request.isBulk === true && isValid && proxyFor(url, this.options.proxies) === undefined) {
      const tls = url.protocol === "https:" ? this.#agents.tlsOptions() : undefined;
      const response = await this.#bulk.get({ url, headers, tls, signal });
      if ("head" in response) return { ...response.head, body: response.body };
      agent = response.replay;
    }
    const { default: fetch } = await import("node-fetch");
    const response = await fetch(url, {
      agent: agent ?? this.#agents.for(url),
      method: request.method,
      body: request.body ?? null,
      headers,
      redirect: "manual",
      compress: false,
      signal,
    });
    return { status: response.status, headers: response.headers, body: response.body as Readable };
  }
}

function throttleOf({ rateLimit }: HttpOptions, pace: Pace): Throttle | undefined {
  if (rateLimit === undefined) return undefined;
  return {
    pieceLength: pieceLength(rateLimit),
    taken: (bytes, signal) => pace.delay(book(rateLimit, bytes, pace.ticks()), signal),
  };
}
