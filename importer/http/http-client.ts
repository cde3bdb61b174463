/**
 * The HTTP client: redirects, credentials, retries, idle timeouts, and errors without secrets.
 *
 * A request that fails transiently before its body starts is retried with backoff. An interrupted body is handled by
 * its reader (`download/resuming-reader.ts`).
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { generatedStream } from "../../formats/codecs/generated-stream.ts";
import { amended } from "../../formats/errors.ts";
import { Interrupted, SourceError, UsageError } from "../errors.ts";
import { Agents } from "../network/agents.ts";
import { authorizerFor, type Authorizer, type Method } from "./request/authorization.ts";
import { BodyReader, type Throttle } from "./response/body-reader.ts";
import { BulkTransport } from "./connection/bulk-transport.ts";
import {
  connectionFailure,
  mayPass,
  pauseTooLong,
  stallFailure,
  statusFailure,
  type Failure,
  type Sent,
} from "./failure.ts";
import type { HttpOptions } from "./http-options.ts";
import { markPause, markWaiting, allPausesLimitMs, pauseLimitMs } from "./timing/outage.ts";
import { sleep, systemClock, type Clock } from "./timing/clock.ts";
import type { SourceLocation } from "./request/source-location.ts";
import { proxyFor } from "../network/proxies.ts";
import { isRedirect, nextHop, type Hop } from "./request/redirects.ts";
import type { ResponseHeaders } from "./response/representation.ts";
import { checkHeaders, requestHeaders } from "./request/request-headers.ts";
import { forgetSpelling, hasOwnSpelling } from "./request/request-target.ts";
import { MAX_ATTEMPTS, retryDelayMs } from "./timing/retry-delay.ts";
import { StallWatch } from "./timing/stall.ts";
import { trace } from "../system/trace.ts";
import { reasonOf, redactRedirect } from "../network/redact.ts";
import { traceRequest, traceResponse } from "./trace-exchange.ts";

export interface GetRequest {
  /** Added to `HttpOptions.headers`. Unlike those headers, these are also sent after a redirect to another origin. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The statuses that are returned instead of thrown: typically 200, plus 206, 412 and 416 for a range request. A
   * redirect listed here is not followed.
   */
  readonly statuses: readonly number[];
  readonly signal?: AbortSignal;
  /**
   * - `continuation`: the transfer has already started, so the request is retried for as long as `HttpOptions.outage`
   *   allows.
   * - `optional`: the transfer can do without this request, so it gets one attempt and a short timeout.
   */
  readonly policy?: "continuation" | "optional";
  /**
   * True for image data, which decant's own HTTP client receives into reused buffers. Other requests use node-fetch.
   */
  readonly isBulk?: boolean;
  /** Whether to retry after a transient failure. Default: yes, except for a POST, which may have taken effect. */
  readonly repeats?: boolean;
  /** For a request that the server is known to work on for long. It overrules a shorter stall timeout. */
  readonly minStallMs?: number;
}

export interface SendRequest extends GetRequest {
  readonly method: Method;
  /** The request body. The caller sets its Content-Type in `headers`. */
  readonly body?: string;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  /** The caller must close the body. */
  readonly body: BodyReader;
  /** What the request had that may identify the user: an Authorization header, or only other headers of theirs. */
  readonly sent?: Sent;
}

type Response = Omit<HttpResponse, "body"> & { readonly body: ByteStream };

/**
 * After a transient failure, a redirect target gets this many attempts before the original URL is requested again. That
 * URL may lead to another mirror with another ETag, which would restart the import.
 */
const ATTEMPTS_AT_PINNED_URL = 3;

/**
 * URLs are first sent as they were written, without escaping characters such as `{`. After one of these statuses, the
 * request is repeated with percent-escapes, which the server or the URL's signature may require.
 */
const REFUSED_SPELLING: readonly number[] = [400, 403, 404];

/**
 * The idle timeout of requests that the download can do without. It is short because a server that allows only one
 * connection leaves them unanswered for as long as the download's main response is open.
 */
const OPTIONAL_STALL_MS = 5000;

export class HttpClient {
  readonly options: HttpOptions;
  readonly clock: Clock;
  readonly #agents: Agents;
  /** The agents for other hosts that a redirect leads to. They do not present the client certificate. */
  readonly #otherAgents: Agents;
  readonly #bulk = new BulkTransport();
  readonly #authorizer: Authorizer;
  readonly #throttle: Throttle | undefined;
  readonly #closing = new AbortController();

  /**
   * @param authorizer replaces `options.auth`, for renewable credentials
   * @throws UsageError for an invalid header
   */
  constructor(options: HttpOptions, clock: Clock = systemClock, authorizer: Authorizer = authorizerFor(options.auth)) {
    this.options = options;
    this.clock = clock;
    this.#authorizer = authorizer;
    this.#agents = new Agents(options, options.clientCertificate);
    this.#otherAgents = new Agents(options);
    this.#throttle = options.rateLimit?.throttle(clock);
    checkHeaders(options);
  }

  /** Warnings about certificate files that were skipped. The list is complete after the first request. */
  get warnings(): readonly string[] {
    return [...new Set([...this.#agents.warnings, ...this.#otherAgents.warnings])];
  }

  /**
   * Requests `location`, with retries.
   * @throws SourceError; Interrupted if the signal aborts or the client is closed
   */
  async get(location: SourceLocation, request: GetRequest): Promise<HttpResponse> {
    return await this.send(location, { ...request, method: "GET" });
  }

  /**
   * Like `get`. A POST does not follow redirects, because its body is meant for the given server only.
   * @throws SourceError, Interrupted
   */
  async send(location: SourceLocation, request: SendRequest): Promise<HttpResponse> {
    const repeats = request.repeats ?? (request.method !== "POST" && request.policy !== "optional");
    const signal = AbortSignal.any([this.#closing.signal, ...(request.signal === undefined ? [] : [request.signal])]);
    const started = this.clock.ticks();
    let outcome = await this.#try(location, request, signal, 1);
    const coversStart = request.policy === undefined && this.options.outage?.coversStart === true;
    const outage = coversStart || request.policy === "continuation" ? this.options.outage : undefined;
    using _ = "error" in outcome && outage !== undefined ? markWaiting(outage) : undefined;
    for (let attempt = 1; "error" in outcome; attempt++) {
      const [spentMs, pauseMs = 0] = [Number(this.clock.ticks() - started) / 1e6, outcome.error.context.retryAfterMs];
      // A server that answers 500 at the start is not down: ESXi does so for a locked file.
      const limitMs = coversStart && outcome.error.context.status === 500 ? 0 : (outage?.limitMs ?? 0);
      const isExhausted =
        (attempt >= MAX_ATTEMPTS && spentMs >= limitMs) ||
        (pauseMs > 0 && spentMs >= allPausesLimitMs(this.options.outage));
      if (!isRetried(outcome, location, request) || !repeats) throw outcome.error;
      // A maintenance page may always ask for an hour, so the last request is made when the outage's time is up.
      const leftMs = Math.ceil(limitMs - spentMs);
      const isTooLong = !this.waitsFor(outcome.error);
      if (isTooLong && leftMs <= 0) throw pauseTooLong(outcome.error, this.clock.now());
      if (isExhausted) throw outcome.error;
      const refusal = isTooLong ? amended(outcome.error, { context: { retryAfterMs: leftMs } }) : outcome.error;
      await this.wait(attempt, refusal, signal);
      outcome = await this.#try(location, request, signal, attempt + 1);
    }
    return outcome;
  }

  /** Whether the error's Retry-After, if it has one, is short enough to wait for. */
  waitsFor({ context }: SourceError): boolean {
    return (context.retryAfterMs ?? 0) <= pauseLimitMs(this.options.outage);
  }

  /**
   * Backs off after a failed attempt. `attempt` starts at 1.
   * @param refusal its Retry-After is obeyed, so check it with `waitsFor` first
   */
  async wait(attempt: number, refusal?: SourceError, signal: AbortSignal = this.#closing.signal): Promise<void> {
    const { status = 0, retryAfterMs = 0 } = refusal?.context ?? {};
    const { outage } = this.options;
    using _ = outage && markPause(outage, { status, seconds: Math.ceil(retryAfterMs / 1000) });
    const delayMs = retryDelayMs(attempt, this.clock.random(), retryAfterMs);
    trace(`retry ${attempt} in ${delayMs} ms`);
    await sleep(delayMs, this.clock, signal);
  }

  /** Ends all requests. */
  close(): void {
    this.#closing.abort();
    this.#agents.close();
    this.#otherAgents.close();
    this.#bulk.close();
  }

  /**
   * Makes one attempt, starting at the remembered redirect target if there is one. Falls back to the original URL if
   * that target fails, because it may have expired (with any status) or become unreachable.
   */
  async #try(
    location: SourceLocation,
    request: SendRequest,
    signal: AbortSignal,
    attempt: number,
  ): Promise<HttpResponse | Failure> {
    // Read these fields before sending, because a concurrent request may change the redirect target in `location`.
    const { hop, isPinned } = location;
    if (!isPinned) return await this.#tryMirrors(location, hop, request, signal);
    const outcome = await this.#follow(location, hop, request, signal);
    if (!("error" in outcome) || (outcome.error.context.transient === true && attempt < ATTEMPTS_AT_PINNED_URL))
      return outcome;
    const renewed = await this.#tryMirrors(location, { url: location.first, isTrusted: true }, request, signal);
    // If both URLs fail, prefer the redirect target's transient error, so that `send` retries. The original URL may be
    // single-use, while the target can still recover.
    return "error" in renewed && isRetried(outcome, location, request) ? outcome : renewed;
  }

  /**
   * Repeats the request at once if a mirror fails permanently, because the redirecting server may then pick another
   * mirror. Transient failures are returned to `send`, which retries them after a pause.
   */
  async #tryMirrors(
    location: SourceLocation,
    start: Hop,
    request: SendRequest,
    signal: AbortSignal,
  ): Promise<HttpResponse | Failure> {
    let ofMirror: Failure | undefined;
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#follow(location, start, request, signal);
      if (!("error" in outcome) || outcome.error.context.transient === true) return outcome;
      const { mirror, status } = outcome.error.context;
      // The error came from the original URL, not from a mirror that it redirects to. If a mirror failed in an earlier
      // attempt, report the mirror's error: the original URL may be single-use, and have failed only because it was
      // requested again.
      if (mirror === undefined) return ofMirror ?? outcome;
      // Repeating a wrong password can lock an account.
      if (attempt === MAX_ATTEMPTS || request.policy === "optional" || status === 401 || status === 407) return outcome;
      trace(`retry ${attempt}: the mirror ${mirror} failed, and another may be offered`);
      ofMirror = outcome;
    }
  }

  /** Sends one request and follows its redirects. If the status is accepted, `location` remembers the final URL. */
  async #follow(
    location: SourceLocation,
    start: Hop,
    request: SendRequest,
    signal: AbortSignal,
  ): Promise<HttpResponse | Failure> {
    const hops = [start];
    for (;;) {
      const hop = hops.at(-1);
      if (hop === undefined) throw new Error("no URL to request");
      const outcome = await this.#requestAsSpelled(location, hop, request, signal).catch(asOutage);
      if ("error" in outcome) return outcome;
      const isAnswer = !isRedirect(outcome.status) || request.statuses.includes(outcome.status);
      if (isAnswer || request.method === "POST" || location.isSecret) {
        if (request.statuses.includes(outcome.status)) {
          if (hops.length > 1 || start.url === location.first) location.pin(hop.url, hop.isTrusted, hop.auth);
          return outcome;
        }
        outcome.body.close();
        const { asRegistry, proxies } = this.options;
        const refusal = { ...outcome, isContinuation: request.policy === "continuation" };
        return statusFailure(refusal, location.copy(hop), this.clock.now(), asRegistry, proxyFor(hop.url, proxies));
      }
      outcome.body.close();
      const cookies = location.cookies.headerFor(hop.url);
      location.cookies.store(hop.url, outcome.headers.get("set-cookie"));
      const hasNewCookie = location.cookies.headerFor(hop.url) !== cookies;
      const next = nextHop(hops, outcome.headers.get("location"), {
        ...this.options,
        hasNewCookie,
        name: location.name,
      });
      trace(`redirect to ${redactRedirect(next.url)}${next.isTrusted ? "" : ", without credentials"}`);
      hops.push(next);
    }
  }

  /** Sends the URL as it was written. If the server refuses it, retries once with the URL percent-escaped. */
  async #requestAsSpelled(
    location: SourceLocation,
    hop: Hop,
    request: SendRequest,
    signal: AbortSignal,
  ): Promise<HttpResponse | Failure> {
    const outcome = await this.#requestAuthorized(location, hop, request, signal);
    if ("error" in outcome || !REFUSED_SPELLING.includes(outcome.status) || !hasOwnSpelling(hop.url)) return outcome;
    outcome.body.close();
    const escaped = await this.#requestAuthorized(location, { ...hop, url: new URL(hop.url) }, request, signal);
    if (!("error" in escaped) && escaped.status < 400) forgetSpelling(hop.url);
    return escaped;
  }

  /** Retries once after a 401 if the authorizer has new credentials. */
  async #requestAuthorized(
    location: SourceLocation,
    hop: Hop,
    request: SendRequest,
    signal: AbortSignal,
  ): Promise<HttpResponse | Failure> {
    const outcome = await this.#requestOnce(location, hop, request, signal);
    if ("error" in outcome || outcome.status !== 401 || !hop.isTrusted || location.auth !== undefined) return outcome;
    const renewal = this.#authorizer.refused?.(outcome.headers.get("www-authenticate") ?? undefined);
    renewal?.catch(() => outcome.body.close());
    if ((await renewal) !== true) return outcome;
    outcome.body.close();
    return await this.#requestOnce(location, hop, request, signal);
  }

  async #requestOnce(
    location: SourceLocation,
    hop: Hop,
    request: SendRequest,
    signal: AbortSignal,
  ): Promise<HttpResponse | Failure> {
    const headers = await requestHeaders(
      { options: this.options, authorizer: this.#authorizer },
      location,
      hop,
      request,
    );
    const [reached, proxy] = [location.copy(hop), proxyFor(hop.url, this.options.proxies)];
    const number = traceRequest(request, reached, proxy);
    const stallMs = Math.min(this.options.stallMs, request.policy === "optional" ? OPTIONAL_STALL_MS : Infinity);
    const watch = new StallWatch(Math.max(stallMs, request.minStallMs ?? 0), signal);
    watch.start();
    try {
      const agents = hop.url.hostname === location.first.hostname ? this.#agents : this.#otherAgents;
      const response = await this.#exchange(agents, hop.url, request, headers, watch.signal);
      watch.stop();
      traceResponse(number, response.status, response.headers);
      const body = new BodyReader(response.body, watch, this.#throttle);
      const hasLogin = headers.some(([name]) => name.toLowerCase() === "authorization");
      const sent = hasLogin ? "login" : this.options.headers.length > 0 ? "headers" : "nothing";
      return { status: response.status, headers: response.headers, body, sent };
    } catch (error) {
      const { stalled, limitMs } = watch;
      watch.abort();
      if (error instanceof UsageError) throw error;
      if (signal.aborted) throw new Interrupted();
      const failure = stalled ? stallFailure(reached, limitMs, proxy) : connectionFailure(error, reached, proxy);
      trace(`#${number} failed: ${stalled ? "timed out" : reasonOf(error)}`);
      return failure;
    }
  }

  async #exchange(
    agents: Agents,
    url: URL,
    request: SendRequest,
    headers: [string, string][],
    signal: AbortSignal,
  ): Promise<Response> {
    if (request.isBulk === true) return await this.#bulk.get({ ...agents.routeTo(url), headers, signal });
    // oxlint-disable-next-line no-restricted-imports -- it gets its agent from importer/network
    const { default: fetch } = await import("node-fetch");
    // Given a body and an aborted signal, node-fetch emits an error that nothing handles.
    signal.throwIfAborted();
    const response = await fetch(url, {
      agent: agents.for(url),
      method: request.method,
      body: request.body ?? null,
      headers,
      redirect: "manual",
      compress: false,
      signal,
    });
    // `close` has nothing to do, because aborting the request's signal closes the connection.
    const body = generatedStream(response.body as AsyncIterable<Buffer>, { close: () => undefined });
    return { status: response.status, headers: response.headers, body };
  }
}

function isRetried({ error }: Failure, { isSecret }: SourceLocation, { policy }: GetRequest): boolean {
  // A secret path is a hypervisor's ticket, for which 404 means that the transfer has ended.
  if (isSecret && error.context.status === 404) return false;
  return policy === "continuation" ? mayPass(error) : error.context.transient === true;
}

/** Turns a thrown transient error into a `Failure`, so that an outage of a token service is retried like any other. */
function asOutage(error: unknown): Failure {
  if (error instanceof SourceError && mayPass(error)) return { error };
  throw error;
}
