/**
 * Ranges of a place over kept sockets, where nothing stands between: no proxy, no limit of the rate. An attempt, not a
 * client: what does not come this way is asked for by the RangeReader, which knows redirects, refusals and retries, and says
 * what is wrong.
 */
import { authorizerFor } from "./authorization.ts";
import type { Authorizer } from "./authorization.ts";
import { checkRangeAnswer, rangeHeaders } from "./continuation.ts";
import type { HttpOptions } from "./http-options.ts";
import { isRefusal } from "./concurrency-limit.ts";
import { Place } from "./place.ts";
import { proxyFor } from "./proxies.ts";
import type { RangeSpec } from "./range-reader.ts";
import { RangeSocket } from "./range-socket.ts";
import type { SocketTarget } from "./range-socket.ts";
import type { Hop } from "./redirects.ts";
import type { AnswerHeaders, Representation } from "./representation.ts";
import { isHeader, requestHeaders } from "./request-headers.ts";
import { trustedConnection } from "./tls-trust.ts";

/** After so many answers that did not fit, one after the other, the server is left to the other client. */
const MAX_MISFITS = 3;

/** One URL that the place has led to, and the sockets to it. */
interface Link extends Hop, SocketTarget {
  readonly isProxied: boolean;
  readonly idle: RangeSocket[];
  misfits: number;
}

export class DirectRanges {
  readonly #options: HttpOptions;
  readonly #place: Place;
  readonly #whole: Representation;
  readonly #authorizer: Authorizer;
  #link: Link | undefined;
  #tls: SocketTarget["tls"];
  readonly #busy = new Set<RangeSocket>();
  #isClosed = false;

  private constructor(options: HttpOptions, spec: RangeSpec, authorizer: Authorizer, place: Place) {
    this.#options = options;
    this.#place = place;
    this.#whole = spec.representation;
    this.#authorizer = authorizer;
  }

  /** False where something stands between. @throws UsageError for a proxy of an unknown kind */
  static reaches(options: HttpOptions, spec: RangeSpec): boolean {
    return options.rateLimit === undefined && proxyFor(new URL(spec.place.current), options.proxies) === undefined;
  }

  /** Undefined where something stands between. @throws as `reaches` */
  static open(
    options: HttpOptions,
    spec: RangeSpec,
    authorizer: Authorizer = authorizerFor(options.auth),
    place = Place.fromSpec(spec.place),
  ): DirectRanges | undefined {
    return DirectRanges.reaches(options, spec) ? new DirectRanges(options, spec, authorizer, place) : undefined;
  }

  /**
   * Fills `into` from `offset` on, as far as it goes. May be called while other ranges are on their way.
   * @param onRefused called if the server has too much to do
   * @returns how many bytes came, from none to all; never throws for what a server does
   */
  async read(into: Uint8Array, offset: number, onRefused: () => void): Promise<number> {
    const link = this.#currentLink();
    if (link.isProxied || link.misfits >= MAX_MISFITS || this.#isClosed) return 0;
    const range = { start: offset, end: offset + into.length };
    const request = await this.#request(link, range);
    if (request === undefined) return 0;
    let isRefused = false;
    const fits = (status: number, headers: AnswerHeaders): boolean => {
      isRefused = isRefusal(status);
      return this.#fits(status, headers, range);
    };
    const kept = takeIdle(link);
    let count = kept === undefined ? 0 : await this.#fill(link, kept, into, request, fits);
    // A server may have ended a connection that was idle.
    if (count === 0 && !isRefused) count = await this.#fill(link, new RangeSocket(link), into, request, fits);
    if (isRefused) {
      link.misfits = 0; // no way of this server's to answer, but one that passes
      onRefused();
    }
    return count;
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of [...this.#busy, ...(this.#link?.idle ?? [])]) socket.close();
  }

  /** Follows the place when the other client has renewed it. */
  #currentLink(): Link {
    const { current: url, isTrusted } = this.#place;
    if (this.#link?.url.href === url.href) return this.#link;
    for (const socket of this.#link?.idle ?? []) socket.close();
    const { trust, stallMs, proxies } = this.#options;
    const tls = url.protocol === "https:" ? (this.#tls ??= trustedConnection(trust).options) : undefined;
    this.#link = {
      url,
      isTrusted,
      stallMs,
      tls,
      isProxied: proxyFor(url, proxies) !== undefined,
      idle: [],
      misfits: 0,
    };
    return this.#link;
  }

  async #fill(
    link: Link,
    ...[socket, ...exchange]: [RangeSocket, ...Parameters<RangeSocket["fill"]>]
  ): Promise<number> {
    this.#busy.add(socket);
    const count = this.#isClosed ? 0 : await socket.fill(...exchange);
    this.#busy.delete(socket);
    // No answer at all may be one the next time: the network is allowed to fail.
    if (socket.isMisfit) link.misfits += 1;
    else if (count > 0) link.misfits = 0;
    if (count === exchange[0].length && socket.isOpen && link === this.#link) link.idle.push(socket);
    else socket.close();
    return count;
  }

  /** Undefined where a header cannot be sent: the other client says so. */
  async #request(hop: Hop, range: { readonly start: number; readonly end: number }): Promise<string | undefined> {
    const { url } = hop;
    const asker = { options: this.#options, authorizer: this.#authorizer };
    const asked = { method: "GET", headers: rangeHeaders(range, this.#whole) } as const;
    const headers = await requestHeaders(asker, this.#place, hop, asked);
    // Credentials may be a stranger's text.
    if (!headers.every(([name, value]) => isHeader(name, value))) return undefined;
    const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`);
    const host = headers.some(([name]) => name.toLowerCase() === "host") ? "" : `Host: ${url.host}\r\n`;
    return `GET ${url.pathname}${url.search} HTTP/1.1\r\n${host}${lines.join("")}Connection: keep-alive\r\n\r\n`;
  }

  #fits(status: number, headers: AnswerHeaders, range: { readonly start: number; readonly end: number }): boolean {
    const encoding = headers.get("content-encoding") ?? "identity";
    if (status !== 206 || encoding.toLowerCase() !== "identity") return false;
    try {
      const { end } = checkRangeAnswer({ status, headers }, range, this.#whole, this.#place);
      return end === range.end;
    } catch {
      return false; // the other client asks again, and says it
    }
  }
}

function takeIdle({ idle }: Link): RangeSocket | undefined {
  let socket = idle.pop();
  while (socket !== undefined && !socket.isOpen) socket = idle.pop();
  return socket;
}
